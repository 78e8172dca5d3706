"""Explains why a site's own rules keep a replica away from its dataset."""

from veil.client.command_line.causes import Cause

_STARTS = "The workload starts by itself after the approval."

DATASETS: dict[str, tuple[Cause, str, str]] = {
    "ImageNotApproved": (
        Cause.LEAVE_NEEDED,
        "It mounts a dataset, and this site has not approved this image.",
        f"Ask the site's operator to run `veil dataset approve`, or use an image that the site has approved. {_STARTS}",
    ),
    "OwnerNotApproved": (
        Cause.LEAVE_NEEDED,
        "It mounts a dataset, and this site has not approved this owner. Veil does not ask such a site.",
        f"Ask the site's operator to run `veil dataset approve`, or leave the site out with a nodeAffinity. {_STARTS}",
    ),
    "DatasetMisused": (
        Cause.LEAVE_NEEDED,
        "It mounts a dataset, and asks for something that this site forbids beside it, such as a part of the machine.",
        "Remove hostNetwork, hostPID, hostIPC, host ports, hostPath and nfs from the template, or ask the site's operator.",
    ),
    "DatasetRefused": (
        Cause.LEAVE_NEEDED,
        "It mounts a dataset, and its node has read the whole template and found something that the site has not approved.",
        f"Remove what the message names, or ask the site's operator, who finds the request with `veil dataset list`. {_STARTS}",
    ),
    "DatasetUnavailable": (
        Cause.DECLINED,
        "It mounts a dataset that this site cannot mount now, or whose rules its node cannot enforce.",
        "Ask the site's operator to run `veil dataset list` on the node.",
    ),
    "ResultsWaiting": (
        Cause.LEAVE_NEEDED,
        "It has ended, and its log and files stay at the dataset's site until a reviewer there releases them.",
        "Ask the site's reviewer, and keep the workload: deleting or restarting it discards its results.",
    ),
    "ResultsRefused": (
        Cause.DECLINED,
        "The site's reviewer has read its results, and releases none of them.",
        "Change the program as the reviewer's reason asks, and run it again.",
    ),
    "ResultsReleased": (
        Cause.WELL,
        "The site's reviewer has released some or all of its results.",
        "Fetch them with `veil logs NAME --results FOLDER`, before you delete the workload.",
    ),
    "RulesPending": (
        Cause.IN_PROGRESS,
        "A node is still checking the workload against its operator's rules, for example by fetching an image's signature.",
        "Wait: Veil asks again soon. If this persists, the node may not reach the image's registry.",
    ),
}
