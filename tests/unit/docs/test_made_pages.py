"""The pages that are made from the code are as `make docs` makes them today."""

from docs.reference import generate


def test_they_are_up_to_date() -> None:
    pages = generate.pages()
    assert len(pages) >= 4
    assert [name for name, text in pages.items() if (generate.FOLDER / name).read_text() != text] == [], "run `make docs`"
