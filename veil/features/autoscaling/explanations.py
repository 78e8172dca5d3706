"""Explains the conditions of a HorizontalPodAutoscaler."""

from veil.client.command_line.causes import WAIT, Cause

SUBJECT = "HorizontalPodAutoscaler"

_STABILISED = (Cause.IN_PROGRESS, "A stabilisation window of the autoscaler delays the change.", WAIT)
_SLOWED = (Cause.IN_PROGRESS, "A policy in the autoscaler's behavior limits how fast the number changes.", WAIT)
_NO_FIGURES = (
    Cause.AUTOSCALER,
    "A container names no request for what the autoscaler measures, or no replica has figures yet.",
    "Give each container a request, and wait until a replica is ready.",
)
_NOT_MEASURED = (Cause.AUTOSCALER, "Veil measures only CPU and memory.", "Remove the other metrics from the autoscaler.")

REASONS: dict[str, tuple[Cause, str, str]] = {
    "ReadyForNewScale": (Cause.WELL, "The autoscaler can change the number of replicas.", "Nothing."),
    "SucceededGetScale": (Cause.WELL, "The autoscaler has found its workload.", "Nothing."),
    "SucceededRescale": (Cause.WELL, "The autoscaler has just changed the number of replicas.", "Nothing."),
    "ValidMetricFound": (Cause.WELL, "The autoscaler has figures.", "Nothing."),
    "DesiredWithinRange": (Cause.WELL, "Nothing holds the autoscaler's number back.", "Nothing."),
    "ScaleUpStabilized": _STABILISED,
    "ScaleDownStabilized": _STABILISED,
    "ScaleUpLimit": _SLOWED,
    "ScaleDownLimit": _SLOWED,
    "FailedGetResourceMetric": _NO_FIGURES,
    "FailedGetContainerResourceMetric": _NO_FIGURES,
    "FailedGetPodsMetric": _NOT_MEASURED,
    "FailedGetObjectMetric": _NOT_MEASURED,
    "FailedGetExternalMetric": _NOT_MEASURED,
    "FailedGetScale": (
        Cause.AUTOSCALER,
        "The autoscaler's workload is missing or of another kind, or was sealed before the acting node became a home node.",
        "Correct scaleTargetRef, or apply the workload again.",
    ),
    "FailedUpdateScale": (
        Cause.AUTOSCALER,
        "The acting home node could not write the number of replicas. The message says why.",
        "Check that its operator has ether, and the right to write in the namespace.",
    ),
    "InvalidSpec": (Cause.AUTOSCALER, "The autoscaler's sealed spec is not valid.", "Apply the autoscaler again."),
    "ScalingDisabled": (Cause.AUTOSCALER, "The workload has no replicas, so its autoscaler pauses.", "Scale the workload up."),
    "AmbiguousSelector": (Cause.AUTOSCALER, "Several autoscalers name the workload, and none acts.", "Delete all but one."),
    "TooFewReplicas": (Cause.AUTOSCALER, "The load needs fewer replicas than minReplicas.", "Nothing, or lower minReplicas."),
    "TooManyReplicas": (Cause.AUTOSCALER, "The load needs more replicas than maxReplicas.", "Raise maxReplicas to get more."),
    "ReplicasWait": (Cause.AUTOSCALER, "A replica has no node, so the autoscaler adds none.", "Run `veil why WORKLOAD`."),
}
