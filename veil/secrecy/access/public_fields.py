"""Lists the fields of a tenant's objects that other organisations can read, and why. All other fields are sealed.

The table writes docs/reference/public-fields.md. The tests in tests/unit/secrecy/objects/marked/ fail for a stored field without
a row, and for a manifest's text that becomes readable without one.
"""

from enum import StrEnum
from typing import NamedTuple

from veil.secrecy.access.table import Party


class Occasion(StrEnum):
    """Says when a field is public."""

    ALWAYS = "Always"
    PUBLIC_NAMES = "In a namespace without hidden names"
    PUBLIC_TEMPLATE = "With a public template"


class PublicField(NamedTuple):
    """Holds one row of the table."""

    what: str
    why: str
    stored: tuple[str, ...]
    """Lists its fields in Envelope, Steering and Annex, or its keys in the public Body."""
    texts: tuple[str, ...] = ()
    """Lists the manifests' fields whose free text it shows, each as a part of a path that begins with the kind."""
    readers: Party = Party.READER
    occasion: Occasion = Occasion.ALWAYS


PUBLIC_FIELDS = (
    PublicField(
        "the namespace's name",
        "Names of namespaces are unique in the cluster, and the registry checks permissions by them.",
        ("namespace",),
        ("Namespace.metadata.name",),
    ),
    PublicField(
        "the stored kind, an alias for the name, and random identifiers",
        "Nodes have to tell objects apart.",
        ("kind", "name", "uid", "object_id", "salt"),
    ),
    PublicField(
        "a Namespace's labels `pod-security.kubernetes.io/enforce` and `veil.dev/homes`; a TaskPool's `minSlots`, `maxSlots` "
        "and `idleSeconds`; the alias of a CronJob's next run",
        "Nodes without the namespace's key follow them.",
        ("labels",),
    ),
    PublicField(
        "a namespace's home nodes, editors and viewers",
        "The registry and all nodes check requests against them.",
        ("homePeers", "editors", "viewers", "restricted"),
    ),
    PublicField(
        "a namespace's other settings",
        "Every node that stores its objects or runs its replicas follows them.",
        ("names", "unlistedPorts"),
        readers=Party.MEMBER,
    ),
    PublicField(
        "the number of replicas, and whether they are only a question of `veil fits` or a pool of places",
        "The committee allows no more placements than that.",
        ("replicas", "every_node", "trial", "pool"),
    ),
    PublicField(
        "whether a workload is sealed to its home nodes alone",
        "Every node has to know who gives its keys.",
        ("unshared",),
    ),
    PublicField(
        "which nodes may run a workload",
        "The committee checks each round's candidates from the chain alone.",
        ("node_selector", "node_affinity", "tolerations", "runtime_class", "organisations", "unlisted", "vouched_labels"),
        ("nodeSelector", "nodeAffinity", "tolerations", "runtimeClass", "runtimeClassName"),
    ),
    PublicField(
        "a digest of each dataset's name, against which a guess can be tested",
        "The committee matches it with the datasets that nodes offer.",
        ("datasets",),
        ("dataset.name", "csi.volumeAttributes"),
    ),
    PublicField(
        "how a node is chosen",
        "The committee computes the decision by these rules.",
        ("policy", "region", "anti_affinity", "apart", "together"),
        ("placement.region", "veil.dev/region"),
    ),
    PublicField(
        "when replicas start and whether they end, which suggests whether a Workload is a Job or a StatefulSet",
        "The coordinator, which can be any member, starts them.",
        ("paused", "ordered", "parallel", "parallelism", "partition", "min_ready_s", "once", "to_end"),
    ),
    PublicField("a rollout's strategy", "The coordinator replaces the replicas.", ("strategy",), readers=Party.MEMBER),
    PublicField(
        "when and how a Job ended, and how long it stays",
        "No node may run finished work again.",
        ("ended", "ttl_s"),
    ),
    PublicField(
        "which nodes hold data, and which data is being restored",
        "A replica may only go to its data.",
        ("places", "places_in_annex", "by_claims", "restoring"),
    ),
    PublicField(
        "a claim's StatefulSet and retention, and the length of its volume's name",
        "The node with the data finds the directory, and decides when to delete it.",
        ("origin", "ends_with", "discarded", "claims_end_with_workload", "claims_end_with_replica"),
    ),
    PublicField(
        "that an object has finalizers or owners, and the state of its deletion",
        "Every node that may delete the object or stop its replicas has to wait for them.",
        ("held", "owned", "deleted_at", "cascade", "stopping", "grace"),
    ),
    PublicField(
        "which other parts exist and when they change; members also see their approximate lengths",
        "Members keep copies, and verify them by these digests. A claim's size is sealed to its node.",
        ("body", "template", "resources", "notes", "annex", "size", "sealed_name", "sealed_key", "name_key"),
    ),
    PublicField(
        "names and labels, also those of a StatefulSet's claims and a CronJob's runs",
        "The namespace has `names: Public`, or has no `names` because the cluster allowed older nodes at its creation.",
        ("name", "labels"),
        ("metadata.name", "metadata.labels"),
        occasion=Occasion.PUBLIC_NAMES,
    ),
    PublicField(
        "the whole template except its resources, and the digests of its images",
        "The workload has `confidential: false`, which is the default in a cluster without `sealedByDefault`.",
        ("template", "images"),
        ("spec.template",),
        readers=Party.MEMBER,
        occasion=Occasion.PUBLIC_TEMPLATE,
    ),
)
