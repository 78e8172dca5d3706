"""Explains what keeps clients from the sites of an Ingress."""

from veil.client.command_line.causes import Cause

SUBJECT = "Ingress"

REASONS: dict[str, tuple[Cause, str, str]] = {
    "Malformed": (
        Cause.SITE,
        "Another program, or another version of Veil, wrote it in a form that this node cannot read.",
        "Apply it again with `veil apply`.",
    ),
    "HostTaken": (
        Cause.SITE,
        "Another namespace on the same home node used the host name first.",
        "Choose another name, or delete the other Ingress.",
    ),
    "PathTaken": (
        Cause.SITE,
        "Another Ingress in the namespace has the same host and path.",
        "Remove the path from one of them.",
    ),
    "BackendMissing": (
        Cause.SITE,
        'Its service does not exist, or lacks the port. Clients get "Service Unavailable".',
        "Apply the service, or name one of its ports: `veil get services -o yaml`.",
    ),
    "CertificateMissing": (
        Cause.SITE,
        "Its Secret is missing, the certificate and the key do not match, or the issuer has not answered yet. The message "
        "says which.",
        "Apply a Secret of type kubernetes.io/tls, or wait for the issuer.",
    ),
    "CertificateExpired": (
        Cause.SITE,
        "Its certificate has expired.",
        "Put a new one into the Secret, or name an issuer.",
    ),
    "NoIssuer": (
        Cause.SITE,
        "It asks for a certificate by ACME, and its home node has no ACME server set.",
        "Set VEIL_ACME_DIRECTORY on the home node, and restart the node.",
    ),
    "IssuerRefused": (
        Cause.SITE,
        "The issuer could not verify that the name leads here, or refused for the reason in the message.",
        "Point the DNS name and the HTTP port to the home nodes. The node asks again after a quarter of an hour, then with "
        "growing pauses.",
    ),
    "NoEntrance": (
        Cause.SITE,
        "The namespace's owner operates none of its home nodes. Only the owner's home nodes serve its sites.",
        "Add a node of the owner to the namespace's homePeers.",
    ),
    "HaproxyMissing": (Cause.SITE, "Its home node needs haproxy to serve sites.", "Install the package haproxy there."),
    "SitePortTaken": (
        Cause.SITE,
        "Another program on its home node uses the HTTP or HTTPS port.",
        "Stop that program, or set other ports in VEIL_SITE_PORTS.",
    ),
    "NotListening": (Cause.SITE, "Its home node cannot serve it.", "See sites.log in the node's directory."),
}
