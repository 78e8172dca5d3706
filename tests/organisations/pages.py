"""The manual's pages as somebody reads them who does what they say: headings, and below each the commands to type.

A fenced block that begins with ```` ```sh ```` is to be typed as it stands. One without that word shows a command with gaps
(`0x…`), what begins or ends a cluster, or what is printed. What a reader has to fill in is a variable that the page names before.
"""

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

DOCS = Path(__file__).parents[2] / "docs"
PAGES = ["tutorial.md", *(f"how-to/{path.name}" for path in sorted((DOCS / "how-to").glob("*.md")))]
"""Those with commands."""

_HERE_DOCUMENT = re.compile(r"<<\s*'?(\w+)'?")
_AFTER_PROMPT = re.compile(r"^\w*\$ ((?:.*\\\n)*.*\n)", re.M)
_SUBSTITUTION = re.compile(r"\$\(([^()]*)\)")


@dataclass(frozen=True, slots=True)
class Block:
    """One fenced block. ``typed``: as it stands."""

    page: str
    line: int
    heading: str
    typed: bool
    text: str

    def __str__(self) -> str:
        return f"{self.page}:{self.line} ({self.heading})"

    def lines_with(self, words: str) -> Block:
        return replace(self, text="".join(line for line in self.text.splitlines(keepends=True) if words in line))

    def commands(self) -> Iterator[list[str]]:
        """The words after each `veil` that is called in it."""
        for line in _lines(self.text):
            words = _words(line)
            for place, word in enumerate(words):
                if word == "veil" and (place == 0 or _is_sign(words[place - 1])):
                    end = next((later for later in range(place, len(words)) if _is_sign(words[later])), len(words))
                    yield words[place + 1 : end]


def blocks(page: str) -> list[Block]:
    found, heading, lines = list[Block](), "", (DOCS / page).read_text().splitlines()
    fence: tuple[int, str] | None = None
    for number, line in enumerate(lines, start=1):
        if fence is not None and line.strip() == "```":
            begin, language = fence
            text = "\n".join(lines[begin : number - 1]) + "\n"
            if language in ("", "sh"):
                found.append(Block(page, begin, heading, language == "sh", text))
            elif language == "console":
                found.append(Block(page, begin, heading, False, "".join(_AFTER_PROMPT.findall(text))))
            fence = None
        elif fence is None and line.startswith("```"):
            fence = number, line.removeprefix("```").strip()
        elif fence is None and line.startswith("#"):
            heading = line.lstrip("# ")
    return found


def _lines(text: str) -> Iterator[str]:
    """Lines of commands: continued ones as one, those within others first, here-documents left out."""
    lines = iter(text.replace("\\\n", " ").splitlines())
    for line in lines:
        yield from _SUBSTITUTION.findall(line)
        yield re.sub(r"\s\d(?=>)", " ", _SUBSTITUTION.sub("$VALUE", line))
        if (here := _HERE_DOCUMENT.search(line)) is not None:
            while next(lines, here[1]).strip() != here[1]:
                pass


def _is_sign(word: str) -> bool:
    return set(word) <= set("();<>|&$")


def _words(line: str) -> list[str]:
    """As a shell splits them; none where it would wait for more."""
    lexer = shlex.shlex(line, posix=True, punctuation_chars=True)
    lexer.wordchars += "$…{}%@+^,:"
    try:
        return list(lexer)
    except ValueError:
        return []
