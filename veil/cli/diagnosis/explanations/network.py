"""Explains what keeps clients from a service, or from the sites of an Ingress."""

from veil.cli.diagnosis.explanations.causes import Cause

SERVICES: dict[str, tuple[Cause, str, str]] = {
    "NoneReady": (
        Cause.CONTAINER,
        "Nobody is ready behind its name: connections wait for a while, and are reset then.",
        "See `veil why workload/NAME` of the workload that is to answer.",
    ),
    "NoneSelected": (
        Cause.SERVICE,
        "No pods of its namespace have the labels that it selects, so its name leads nowhere.",
        "Compare spec.selector with `kubectl get pods --show-labels`, correct one of them, apply it again.",
    ),
    "PortNotListed": (
        Cause.SERVICE,
        "One of its ports leads to a port that the containers do not list, and that nobody reaches therefore.",
        "Correct its targetPort, or list the port in the container's ports; apply it again.",
    ),
    "EntranceTaken": (
        Cause.SERVICE,
        "Clients from outside do not reach it at this node: another Service or another program has the port.",
        "Use another port, or end the other program: the port is opened by itself once it is free.",
    ),
    "HomesSilent": (
        Cause.NODE_LOST,
        "No home node of its namespace answers this node. Names go on leading to whom the last one named, for an hour.",
        "Start a home node again: `veil get namespace NAME -o yaml` names them, `veil get nodes` says who is reached.",
    ),
}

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
