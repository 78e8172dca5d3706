"""What keeps clients from the sites of an Ingress: what each reason means, and what to do."""

SITES: dict[str, tuple[str, str]] = {
    "Malformed": ("A program that is not this version of Veil wrote it.", "Write it again with `veil apply`."),
    "HostTaken": (
        "Another namespace of the same home node has the host name: the first one keeps it.",
        "Choose another name, or delete the other Ingress.",
    ),
    "PathTaken": ("Another Ingress of the namespace has the same path of that host.", "Take it out of one of them."),
    "BackendMissing": (
        "It leads to a service that is not there, or to a port that the service does not have.",
        "Apply the service, or name one of its ports: `veil get services -o yaml`.",
    ),
    "CertificateMissing": (
        "There is no Secret with its certificate, its parts do not fit each other, or an issuer has not answered yet.",
        "Write a Secret of type kubernetes.io/tls, or wait for the issuer: the message says which.",
    ),
    "CertificateExpired": (
        "The day until which its certificate is good has passed.",
        "Write a new one into the Secret, or name an issuer.",
    ),
    "NoIssuer": (
        "It asks for a certificate by ACME, and its home node names no server for that.",
        "Set VEIL_ACME_DIRECTORY on the home node, and start it again.",
    ),
    "IssuerRefused": (
        "The issuer of certificates could not prove that the name leads here, or refused for the reason in the message.",
        "Let the DNS name, and the port for HTTP, lead to the home nodes. It is asked again by itself.",
    ),
    "NoEntrance": (
        "Only home nodes that the namespace's owner operates serve its sites, and there is none.",
        "Make a node of the owner a home node of the namespace (homePeers).",
    ),
    "HaproxyMissing": ("Its home node has no haproxy, which serves all sites.", "Install the package haproxy there."),
    "SitePortTaken": (
        "Another program of its home node has the port for HTTP or HTTPS.",
        "End that program, or name other ports (VEIL_SITE_PORTS).",
    ),
    "NotListening": ("Its home node cannot serve it.", "See sites.log in the node's directory."),
}
