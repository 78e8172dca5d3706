"""Serves the web sites of Ingresses to outside clients.

``node`` plans the sites, gets their certificates, and passes both to the carrier, whose process runs haproxy
(:mod:`veil.host.services.carrier.haproxy`). ``capability`` adds this to the node. ``explanations`` is for `veil why`.
"""
