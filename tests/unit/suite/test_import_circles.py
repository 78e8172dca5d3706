"""The contract of `make lint` against circles of imports."""

from grimp import ImportGraph

from tests.import_circles import NoCircle


def test_a_circle_is_named_in_the_order_of_its_imports() -> None:
    graph, contract = ImportGraph(), NoCircle("no circle", {}, {})
    for importer, imported in ("ab", "bc", "ad", "cd"):
        graph.add_import(importer=importer, imported=imported)
    assert contract.check(graph, verbose=False).kept
    graph.add_import(importer="c", imported="a")
    broken = contract.check(graph, verbose=False)
    assert not broken.kept
    assert "".join(broken.metadata["circle"]) in ("abca", "bcab", "cabc")
