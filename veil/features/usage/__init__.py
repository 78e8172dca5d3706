"""Counts the hours that an organisation lends and borrows.

Only the lender knows to the millisecond how long a short Job held its room, or what ran while the borrower was off. So the
lender's machine measures (``lent``) and reports (``statements``). The borrower's home nodes check that against what they have
asked for (``orders``), and keep it in their own journals (``borrowed``). A ``report`` joins the records of one organisation.
"""
