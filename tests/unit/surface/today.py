"""Everything that programs can rely on, as the present code has it."""

from collections.abc import Callable

from tests.unit.surface.administering import administering
from tests.unit.surface.api import api
from tests.unit.surface.client import client
from tests.unit.surface.commands import commands, exit_codes, todays_name
from tests.unit.surface.conditions import conditions
from tests.unit.surface.contract import contract
from tests.unit.surface.entries import Entries
from tests.unit.surface.founded import founded
from tests.unit.surface.schemas import schemas
from tests.unit.surface.serving import serving
from tests.unit.surface.settings import settings
from tests.unit.surface.stored import stored
from tests.unit.surface.waiting import waiting
from tests.unit.surface.wire import wire

TOPICS: dict[str, Callable[[], Entries]] = {
    "api": api,
    "client": client,
    "commands": commands,
    "conditions": conditions,
    "contract": contract,
    "exit codes": exit_codes,
    "json": lambda: administering() | founded() | serving() | waiting(),
    "schemas": schemas,
    "settings": settings,
    "stored": stored,
    "wire": wire,
}


def today() -> Entries:
    return {name: known for topic in TOPICS.values() for name, known in topic().items()}


def unseen(entries: Entries) -> list[str]:
    """Commands that print JSON of which no field is known: nothing runs them here."""
    seen = {todays_name(name.owner) for name in entries if name.topic == "json"}
    printing = [name.owner for name, known in entries.items() if name.member == "--output" and "json" in known.get("choices", ())]
    return [command for command in printing if not any(f"{owner} ".startswith(f"{todays_name(command)} ") for owner in seen)]
