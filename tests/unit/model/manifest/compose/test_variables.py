"""Files of variables mean to `veil convert` what they mean to Docker Compose."""

import pytest

from veil.model.manifest.compose.variables import variables_of

ENVIRONMENT = {"HOME": "/home/ann", "USER_NAME": "outside"}


def value(text: str) -> str:
    """Of the last variable."""
    return list(variables_of(text, ENVIRONMENT, set()).values())[-1]


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("A=", ""),
        ("A=b c", "b c"),
        ("A = b ", "b"),
        ("export A=b", "b"),
        ("A: yes", "yes"),
        ("A=8080 # where", "8080"),
        ("A=a#b", "a#b"),
        ("A= # nothing", ""),
        ('A="a # b" # c', "a # b"),
        ('A={"a":1}', '{"a":1}'),
        ("A=a=b", "a=b"),
        ("HOME", "/home/ann"),
        ("PASS='p$x'\nURL=postgres://${PASS}@db", "postgres://p$x@db"),
        ('NAME=shop\nA="${NAME}-2"', "shop-2"),
        ("NAME=shop\nA='${NAME}-2'", "${NAME}-2"),
        ("USER_NAME=shop\nA=$USER_NAME", "outside"),
        ("A=${NONE:-else}", "else"),
        ("A=a$$b", "a$b"),
        (r"A=a\$b", "a$b"),
        (r'A="a\$b"', "a$b"),
        (r'A="one\ntwo\tthree"', "one\ntwo\tthree"),
        (r"A='one\ntwo'", r"one\ntwo"),
        (r"A='Let\'s go'", "Let's go"),
        (r'A="{\"hello\": 1}"', '{"hello": 1}'),
        (r"A=C:\new", r"C:\new"),
        ('A="-----BEGIN-----\nabc\n-----END-----"\n', "-----BEGIN-----\nabc\n-----END-----"),
        ("A=b\r\n", "b"),
    ],
)
def test_a_value(text: str, meant: str) -> None:
    assert value(text) == meant


def test_a_whole_file() -> None:
    text = "\n# of the shop\nA=1\n\n  # more\nB='two\nlines'\nNOWHERE\nC=3"
    assert variables_of(text, ENVIRONMENT, set()) == {"A": "1", "B": "two\nlines", "C": "3"}


def test_what_is_not_set_is_named() -> None:
    unset: set[str] = set()
    assert variables_of("KEY=change-me $ecret#1", {}, unset) == {"KEY": "change-me #1"}
    assert unset == {"ecret"}


@pytest.mark.parametrize(
    ("text", "said"), [("A=1\nB='x", "line 2: the value of B has no closing quote"), ("A=1\n\n=b", "line 3 sets no")]
)
def test_what_is_wrong_has_its_line(text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        variables_of(text, {}, set())
