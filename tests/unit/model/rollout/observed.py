"""Makes Instances as the plan of a rollout observes them."""

from hypothesis import strategies as st

from veil.model.rollout.state import Observed


def seen(generation: int, replica: int, *, ready: bool = True, phase: str = "Running") -> Observed:
    name, node = f"w-{generation}-{replica}", "node" if phase == "Succeeded" else ""
    return Observed(name=name, generation=generation, replica=replica, phase=phase, ready=ready, node=node)


OBSERVED = st.lists(
    st.builds(
        lambda generation, replica, ready, phase: seen(generation, replica, ready=ready, phase=phase),
        st.integers(1, 4),
        st.integers(0, 7),
        st.booleans(),
        st.sampled_from(["", "Pending", "Creating", "Running", "Succeeded", "Terminating"]),
    ),
    max_size=14,
    unique_by=lambda one: one.name,
)
