"""A malformed object, which any writer can put on the chain, hides no other object from kubectl."""

from veil.api.kinds import CORE_SERVICE
from veil.api.kubernetes.own_keys import without_own_keys
from veil.api.kubernetes.tables import table


def test_a_table_marks_the_cell() -> None:
    services = [{"metadata": {"name": "web"}, "spec": {"selector": selector}} for selector in (["a"], {"app": "web"})]
    assert [row["cells"][-1] for row in table(CORE_SERVICE, services, {}, now_s=0)["rows"]] == ["<invalid>", "app=web"]


def test_it_is_served_as_it_is() -> None:
    job = {"kind": "Job", "metadata": {"name": "sum"}, "spec": {"template": {"metadata": {"labels": ["a"]}}}}
    assert without_own_keys(job) == job
