"""Makes the page that explains each reason, and the table that lists them, from what `veil why` shows."""

from docs.reference.markdown import MADE, anchor, prose
from veil.cli.diagnosis.explanations import EXPLANATIONS, instances, keys, network, placement
from veil.features import modules_named

INTRODUCTION = f"[Conditions](conditions.md) and events name these reasons. {MADE} `veil why --reason REASON` shows the same."


def page() -> str:
    parts = [
        "# Reasons",
        INTRODUCTION,
    ]
    for subject, reasons in _by_subject().items():
        parts.append(f"## {subject}")
        for reason in reasons:
            _, meaning, todo = EXPLANATIONS[reason]
            parts += [f"### {reason}", prose(meaning), f"**What to do:** {prose(todo)}"]
    return "\n\n".join(parts) + "\n"


def index() -> list[list[str]]:
    """Returns a table with a row for each subject."""
    rows = [["subject", "reasons"]]
    for subject, reasons in _by_subject().items():
        rows.append([subject, ", ".join(f"[`{reason}`](reasons.md#{anchor(reason)})" for reason in reasons)])
    return rows


def _by_subject() -> dict[str, list[str]]:
    """Each reason stands under one subject. A feature's subject takes the place that is kept for it, or else follows."""
    waiting = {reason for reason in placement.NOT_FINAL if reason.startswith("WaitingFor")}
    subjects = {
        "A replica waits for a node": {*placement.PLACING},
        "A replica does not run": {*instances.RUNNING, *instances.HELD, *waiting},
        "Service": {*network.SERVICES},
        "Ingress": set(),
        "GitSource": set(),
        "HorizontalPodAutoscaler": set(),
        "Backups of a claim": set(),
        "Renewal of the keys": {*keys.RENEWAL},
        "A member that is a Kubernetes cluster": set(),
        "Inside a placement round, in logs": {*placement.DECLINED, *placement.WITHHELD, *placement.NOT_FINAL} - waiting,
    }
    for feature in modules_named("explanations"):
        subjects[feature.SUBJECT] = {*feature.REASONS}
    subjects["Phases, endings and successes"] = set(EXPLANATIONS).difference(*subjects.values())
    return {subject: sorted(reasons) for subject, reasons in subjects.items()}
