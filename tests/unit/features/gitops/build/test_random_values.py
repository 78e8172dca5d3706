"""A chart's random fields keep their stored values, except for credentials that no reader may see."""

from types import SimpleNamespace

from veil.features.gitops.build.random_values import with_stored_draws

SOURCE = ("GitSource", "shop", "other")
COPY = ("ConfigMap", "shop", "copy")
FIRST = "a" * 12
SECOND = "b" * 12


def test_a_chart_cannot_copy_the_credentials_of_a_git_source() -> None:
    source = {"kind": "GitSource", "spec": {"credentials": {"token": FIRST}}}
    copy = {"kind": "ConfigMap", "spec": {"data": {"text": f"t={FIRST}"}}}
    drawn = {
        SOURCE: SimpleNamespace(obj=source, random=[(("spec", "credentials", "token"), SECOND)]),
        COPY: SimpleNamespace(obj=copy, random=[(("spec", "data", "text"), f"t={SECOND}")]),
    }
    live = {
        SOURCE: {"kind": "GitSource", "metadata": {}, "spec": {"credentials": {"token": "stored"}}},
        COPY: {"kind": "ConfigMap", "metadata": {}, "spec": {"data": {"text": "its own"}}},
    }
    objects = with_stored_draws(drawn, live)
    assert (objects[SOURCE]["spec"], objects[COPY]["spec"]) == ({"credentials": {"token": "***"}}, {"data": {"text": "its own"}})
