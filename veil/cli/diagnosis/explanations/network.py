"""Explains what keeps clients from a service, or from the sites of an Ingress."""

from veil.cli.diagnosis.explanations.causes import Cause

SERVICES: dict[str, tuple[Cause, str, str]] = {
    "NoneReady": (
        Cause.CONTAINER,
        "No replica behind its name is ready. Connections wait for a while, and are then reset.",
        "Run `veil why workload/NAME` for the workload that should answer.",
    ),
    "NoneSelected": (
        Cause.SERVICE,
        "No pod in its namespace has the labels that it selects.",
        "Compare spec.selector with `kubectl get pods --show-labels`, correct one of them, and apply it again.",
    ),
    "PortNotListed": (
        Cause.SERVICE,
        "One of its ports leads to a port that the containers do not list, so some or all clients cannot reach it.",
        "Correct its targetPort, or add the port to the container's ports, and apply it again.",
    ),
    "EntranceTaken": (
        Cause.SERVICE,
        "Outside clients cannot reach it at this node, because another Service or program uses the port.",
        "Use another port, or stop the other program. The node opens the port once it is free.",
    ),
    "HomeDialsOut": (
        Cause.SERVICE,
        "Outside clients cannot reach it at this home node, which is a Kubernetes cluster and accepts no connections.",
        "Add a machine of the owner to the namespace's homePeers.",
    ),
    "HomesSilent": (
        Cause.NODE_LOST,
        "No home node of its namespace answers this node. Names work while the key committee answers, and an hour longer.",
        "Start a home node. `veil get namespace NAME -o yaml` names them, and `veil get nodes` shows which are reachable.",
    ),
}

SITES: dict[str, tuple[str, str]] = {
    "Malformed": (
        "Another program, or another version of Veil, wrote it in a form that this node cannot read.",
        "Apply it again with `veil apply`.",
    ),
    "HostTaken": (
        "Another namespace on the same home node used the host name first.",
        "Choose another name, or delete the other Ingress.",
    ),
    "PathTaken": ("Another Ingress in the namespace has the same host and path.", "Remove the path from one of them."),
    "BackendMissing": (
        'Its service does not exist, or lacks the port. Clients get "Service Unavailable".',
        "Apply the service, or name one of its ports: `veil get services -o yaml`.",
    ),
    "CertificateMissing": (
        "Its Secret is missing, the certificate and the key do not match, or the issuer has not answered yet. The message "
        "says which.",
        "Apply a Secret of type kubernetes.io/tls, or wait for the issuer.",
    ),
    "CertificateExpired": (
        "Its certificate has expired.",
        "Put a new one into the Secret, or name an issuer.",
    ),
    "NoIssuer": (
        "It asks for a certificate by ACME, and its home node has no ACME server set.",
        "Set VEIL_ACME_DIRECTORY on the home node, and restart the node.",
    ),
    "IssuerRefused": (
        "The issuer could not verify that the name leads here, or refused for the reason in the message.",
        "Point the DNS name and the HTTP port to the home nodes. The node asks again after a quarter of an hour, then with "
        "growing pauses.",
    ),
    "NoEntrance": (
        "The namespace's owner operates none of its home nodes. Only the owner's home nodes serve its sites.",
        "Add a node of the owner to the namespace's homePeers.",
    ),
    "HaproxyMissing": ("Its home node needs haproxy to serve sites.", "Install the package haproxy there."),
    "SitePortTaken": (
        "Another program on its home node uses the HTTP or HTTPS port.",
        "Stop that program, or set other ports in VEIL_SITE_PORTS.",
    ),
    "NotListening": ("Its home node cannot serve it.", "See sites.log in the node's directory."),
}
