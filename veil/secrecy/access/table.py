"""Lists which party may read each thing that a node serves. The manual's table is generated from this one.

READERS has each kind of content, and which parties read it. The other tables say which content the answer to each question
reveals: a request of another node, a path of the API, a kind of object and its subresources. What is in none of them is refused.
A node's mesh gets MESH_REQUESTS, and serves no other request (:mod:`veil.cluster.mesh.serving`).
"""

from collections.abc import Collection, Mapping
from enum import StrEnum

from veil.base.types import Obj
from veil.cluster.mesh.serving import RequestTable


class Party(StrEnum):
    """Says what a node, or its operator's account, is to a namespace. One node may be several parties."""

    READER = "readers of the chain"
    MEMBER = "members"
    COORDINATOR = "the coordinator"
    COMMITTEE = "the committee"
    WINNER = "winners"
    """These nodes run a replica of the namespace. The other nodes of their organisation read its status, log and use."""
    VIEWER = "viewers"
    """These are the accounts with the right to view the namespace, its owner among them, and nodes that they operate."""
    HOME = "home nodes"


class Content(StrEnum):
    """Names a kind of content that a node serves."""

    PUBLISHED = "namespaces, kinds, replica counts, placement rules and public names; accounts, nodes and their addresses"
    HIDDEN_NAMES = "names and labels of objects, where the namespace hides them; editors read them too"
    PUBLIC = "public templates; what members say of themselves"
    PLACES = "nodes, phases, restarts and rounds of replicas"
    STATUSES = "messages, exit codes and events of replicas"
    NAMES = "places to which names of services lead, and connections there"
    LOGS = "logs and resource use of replicas"
    SEALED = "confidential templates, exact resources and other sealed objects"
    SECRETS = "Secrets and ConfigMaps"
    IMAGES = "loaded images: a winner gets any whose digest it knows, and the home node learns which layers it lacks"
    COMMANDS = "commands in containers and connections to all of their ports"
    TRANSCRIPTS = "transcripts of rounds"
    NODE = "free capacity, metrics and troubles of a node"
    ROLES = "roles and bindings, which only the nodes of one organisation share"
    LENDING = "lists of guests, and sums of lent and borrowed hours, which only the nodes of one organisation share"
    HOURS = "hours that a namespace has held on a node"


class Extent(StrEnum):
    """Says how much of one kind of content a party reads."""

    ALL = "yes"
    OWN = "its own"
    """The party reads only what belongs to the replicas that it runs, the rounds that it is in, or the templates it reads.
    """
    NONE = "–"


def _for(*all_of_it: Party, own: Collection[Party] = ()) -> Mapping[Party, Extent]:
    return {party: Extent.ALL if party in all_of_it else Extent.OWN if party in own else Extent.NONE for party in Party}


READERS: Mapping[Content, Mapping[Party, Extent]] = {
    Content.PUBLISHED: _for(*Party),
    Content.HIDDEN_NAMES: _for(Party.VIEWER, Party.HOME, own=(Party.WINNER,)),
    Content.PUBLIC: _for(*(party for party in Party if party is not Party.READER)),
    Content.PLACES: _for(Party.COORDINATOR, Party.COMMITTEE, Party.VIEWER, Party.HOME, own=(Party.WINNER,)),
    Content.STATUSES: _for(Party.VIEWER, Party.HOME, own=(Party.WINNER,)),
    Content.NAMES: _for(Party.WINNER, Party.HOME),
    Content.LOGS: _for(Party.VIEWER, Party.HOME, own=(Party.WINNER,)),
    Content.SEALED: _for(Party.VIEWER, Party.HOME, own=(Party.WINNER,)),
    Content.SECRETS: _for(Party.HOME, own=(Party.WINNER, Party.VIEWER)),
    Content.IMAGES: _for(own=(Party.WINNER, Party.HOME)),
    Content.COMMANDS: _for(Party.HOME, own=(Party.WINNER,)),
    Content.TRANSCRIPTS: _for(Party.COMMITTEE, own=(Party.COORDINATOR,)),
    Content.NODE: _for(),
    Content.ROLES: _for(),
    Content.LENDING: _for(),
    Content.HOURS: _for(own=(Party.WINNER, Party.VIEWER)),
}
"""A node's operator reads everything on that node. No other party reads anything of NODE."""


# what other nodes ask

TAKEN = ()
"""The answer to such a request says only whether the message was accepted."""

REQUESTS: Mapping[str, Collection[Content]] = {
    # of the mesh, which admits only members
    "/veil/blob/2": (Content.PUBLIC,),
    "/veil/bring/1": TAKEN,
    "/veil/reach/1": TAKEN,
    "/veil/request/1": TAKEN,
    "/veil/swim/1": (Content.PUBLIC,),
    "/veil/wanted/1": TAKEN,
    # about the cluster
    "chain-calls/1": (Content.PUBLISHED,),
    "chain-tip/1": (Content.PUBLISHED,),
    "epoch-consents/1": (Content.PUBLIC,),
    "kept/1": (Content.PUBLIC,),
    "key-renewal/1": (Content.PUBLIC,),
    "mark-down/1": (Content.PUBLIC,),
    "service-door/1": (Content.PUBLIC,),
    "service-meeting/1": (Content.PUBLIC,),
    "service-wanted/1": (Content.PUBLIC,),
    "soon/1": TAKEN,
    # every member may read the terms of a key ceremony; each other post names the dealers that may
    "ceremony-post/1": (Content.PUBLIC,),
    # a state channel has what the chain would have without it
    "channel-certified/1": TAKEN,
    "channel-forward/1": TAKEN,
    "channel-heads/1": (Content.PUBLISHED,),
    "channel-ledger/1": (Content.PUBLISHED,),
    "channel-position/1": (Content.PUBLISHED,),
    "channel-receipt/1": (Content.PUBLISHED,),
    # placement, whose roles judge each message by what is signed (:mod:`veil.secrecy.placement.core`)
    "holders/1": TAKEN,
    "holdings/1": (Content.PLACES,),
    "pads/1": (Content.PUBLIC,),
    "pending/1": TAKEN,
    "pending/2": TAKEN,
    "probe/1": TAKEN,
    "renew/1": TAKEN,
    "renewals/1": TAKEN,
    "renewals/2": TAKEN,
    "round/1": TAKEN,
    "round/2": TAKEN,
    "status/1": TAKEN,
    # the answer is one of the sender's own bookmarks
    "bookmark/1": (Content.PUBLIC,),
    # within an organisation
    "guests/1": (Content.LENDING, Content.PLACES, Content.STATUSES),
    "roles/1": (Content.ROLES,),
    "site-logs/1": (Content.LOGS,),
    "usage-sums/1": (Content.LENDING, Content.HOURS),
    # for the organisation that has borrowed
    "usage-statement/1": (Content.HOURS,),
    # about a namespace
    "audit/1": (Content.PLACES, Content.TRANSCRIPTS),
    "autoscalers/1": (Content.SEALED,),
    "backup/1": (Content.COMMANDS,),
    "backup/2": (Content.COMMANDS,),
    "attach-open/1": (Content.COMMANDS,),
    "ephemeral-add/1": (Content.COMMANDS,),
    "exec-input/1": (Content.COMMANDS,),
    "exec-next/1": (Content.COMMANDS,),
    "exec-open/1": (Content.COMMANDS,),
    "image-piece/1": (Content.IMAGES,),
    "keys-deposit/1": TAKEN,
    "logs-next/1": (Content.LOGS,),
    "logs-open/1": (Content.LOGS,),
    "move-turns/1": (Content.PLACES,),
    "name-key/1": (Content.HIDDEN_NAMES,),
    "names-deposit/1": TAKEN,
    "object-keys/1": (Content.SECRETS,),
    "port-open/1": (Content.COMMANDS,),
    "restart-one/1": (Content.COMMANDS,),
    "rounds/1": (Content.PLACES,),
    "services/3": (Content.NAMES,),
    "source-events/1": (Content.SEALED,),
    "sources/1": (Content.SEALED,),
    "standby-keys/1": (Content.SECRETS,),
    "standby-names/1": (Content.NAMES,),
    "task-news/1": TAKEN,
    "tasks/1": (Content.COMMANDS,),
    "use/2": (Content.LOGS,),
    "containers/1": (Content.LOGS,),
    "words/1": (Content.LOGS,),
    "view/1": (Content.SEALED, Content.PLACES, Content.STATUSES),
}

_SIGNED = (
    "channel-certified/1",
    "channel-receipt/1",
    "holders/1",
    "pending/1",
    "pending/2",
    "renew/1",
    "renewals/1",
    "renewals/2",
    "round/1",
    "round/2",
    "status/1",
)
"""The authority of these requests is a signed message or a signed proof, which placement's roles or the channel judge."""

_HINTS = ("probe/1", "soon/1")
"""Every member may send these: they only make a node do sooner what it does anyway."""

_WITH_OWN_RULES = ("ceremony-post/1", "chain-calls/1", "mark-down/1")
"""Their content is public, but not every sender gets it: a post names its readers, and the others spend this node's means."""


def _is_for_any_member(request: str) -> bool:
    """True if every member may read the whole answer. A request that is only TAKEN changes something, so it must be a hint."""
    if request in _WITH_OWN_RULES:
        return False
    if REQUESTS[request] == TAKEN:
        return request in _HINTS
    return all(READERS[content][Party.MEMBER] is Extent.ALL for content in REQUESTS[request])


MESH_REQUESTS = RequestTable(protocols=REQUESTS, for_any_member=frozenset(filter(_is_for_any_member, REQUESTS)), signed=_SIGNED)


# what accounts ask of the API

ROUTES: Mapping[str, Content] = {
    "/healthz": Content.PUBLISHED,
    "/livez": Content.PUBLISHED,
    "/readyz": Content.PUBLISHED,
    "/metrics": Content.NODE,
    "/openapi/v2": Content.PUBLISHED,
    "/openapi/v3": Content.PUBLISHED,
    "/openapi/v3/{path}": Content.PUBLISHED,
    "/sign-in": Content.PUBLISHED,
    "/sign-in/browser": Content.PUBLISHED,
    "/sign-in/device": Content.PUBLISHED,
    "/sign-in/session": Content.NODE,
    "/tokens": Content.NODE,
    "/tokens/{name}": Content.NODE,
    "/apis/authentication.k8s.io/v1/selfsubjectreviews": Content.PUBLISHED,
    "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews": Content.PUBLISHED,
    "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews": Content.PUBLISHED,
    "/apis/metrics.k8s.io/v1beta1/pods": Content.LOGS,
    "/apis/metrics.k8s.io/v1beta1/namespaces/{namespace}/pods": Content.LOGS,
    "/apis/metrics.k8s.io/v1beta1/namespaces/{namespace}/pods/{name}": Content.LOGS,
    "/apis/veil.dev/v1alpha1/clusterpolicies/cluster/draft": Content.PUBLISHED,
    "/apis/veil.dev/v1alpha1/clusterpolicies/cluster/scheduled": Content.PUBLISHED,
    "/apis/veil.dev/v1alpha1/datasets": Content.NODE,
    "/apis/veil.dev/v1alpha1/datasets/{name}/approval": Content.NODE,
    "/apis/veil.dev/v1alpha1/datasets/{name}/results": Content.NODE,
    "/apis/veil.dev/v1alpha1/exposedworkloads": Content.NODE,
    "/apis/veil.dev/v1alpha1/fits": Content.PLACES,
    "/apis/veil.dev/v1alpha1/invitations/{name}/approval": Content.NODE,
    "/apis/veil.dev/v1alpha1/lending": Content.NODE,
    "/apis/veil.dev/v1alpha1/overview": Content.PUBLISHED,
    "/apis/veil.dev/v1alpha1/usage": Content.LENDING,
    "/apis/veil.dev/v1alpha1/namespaces/{namespace}/persistentvolumeclaims/{name}/copies": Content.SEALED,
    "/apis/veil.dev/v1alpha1/namespaces/{namespace}/persistentvolumeclaims/{name}/restore": Content.SECRETS,
    "/apis/veil.dev/v1alpha1/namespaces/{namespace}/persistentvolumeclaims/{name}/undelete": Content.SECRETS,
    "/apis/veil.dev/v1alpha1/namespaces/{namespace}/workloads/{name}/rounds": Content.PLACES,
}
"""Maps each path that belongs to no object to its content. The answers of discovery are the same for everybody."""

KINDS: Mapping[str, Content] = {
    "ClusterPolicy": Content.PUBLISHED,
    "ClusterRole": Content.ROLES,
    "ClusterRoleBinding": Content.ROLES,
    "ConfigMap": Content.SECRETS,
    "CronJob": Content.SEALED,
    "CustomResourceDefinition": Content.PUBLISHED,
    "GitSource": Content.SEALED,
    "HorizontalPodAutoscaler": Content.SEALED,
    "Ingress": Content.SEALED,
    "Instance": Content.STATUSES,
    "KeyEpoch": Content.PUBLISHED,
    "Lease": Content.PUBLISHED,
    "PersistentVolume": Content.PUBLISHED,
    "Namespace": Content.SEALED,
    "NetworkPolicy": Content.SEALED,
    "Node": Content.PUBLISHED,
    "PersistentVolumeClaim": Content.SEALED,
    "Placement": Content.PUBLISHED,
    "PodDisruptionBudget": Content.SEALED,
    "Revision": Content.SEALED,
    "Role": Content.ROLES,
    "RoleBinding": Content.ROLES,
    "Secret": Content.SECRETS,
    "Service": Content.SEALED,
    "ServiceAccount": Content.SEALED,
    "Workload": Content.SEALED,
}
"""Maps each kind that a node stores to its content. An Event counts as its object's kind."""

_KINDS_WITH_EVENTS = frozenset({"GitSource", "HorizontalPodAutoscaler", "Instance", "Workload"})
"""Events of these kinds count as their object. Those of other kinds are a node's troubles (NODE)."""

SUBRESOURCES: Mapping[str, Content] = {
    "attach": Content.COMMANDS,
    "audit": Content.TRANSCRIPTS,
    "drain": Content.NODE,
    "ephemeralcontainers": Content.COMMANDS,
    "evict": Content.NODE,
    "eviction": Content.NODE,
    "exec": Content.COMMANDS,
    "log": Content.LOGS,
    "portforward": Content.COMMANDS,
    "uplink": Content.COMMANDS,
    "preview": Content.NODE,
    "restart": Content.COMMANDS,
    "transcript": Content.TRANSCRIPTS,
}
"""Maps each subresource that reveals more than its object to its content; ``status`` and ``scale`` are parts of the object."""


def content_of(obj: Obj) -> Content:
    """Returns the kind of content that a stored object is.

    An object that the table does not know is only for the node's operator.
    """
    kind = obj["kind"]
    if kind == "Event":
        kind = obj["involvedObject"]["kind"]
        return KINDS[kind] if kind in _KINDS_WITH_EVENTS else Content.NODE
    return KINDS.get(kind, Content.NODE)


def reads(parties: Collection[Party], content: Content) -> bool:
    """True if one of the ``parties`` reads all of ``content``."""
    return any(READERS[content][party] is Extent.ALL for party in parties)
