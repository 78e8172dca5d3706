"""A word that names no kind is answered with the list of kinds."""

import pytest

from veil.client.kinds import find
from veil.errors import ConfigInvalid


def test_only_kinds_with_short_names_are_listed_with_brackets() -> None:
    with pytest.raises(ConfigInvalid) as caught:
        find("nothing")
    assert {"secrets", "configmaps (cm)"} <= set(str(caught.value.hint).split(", "))
