"""Sites are host names under which clients from outside reach services at this node; here are their plan, status and
certificates.
"""
