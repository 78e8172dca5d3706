"""What nodes of several versions say to each other: names of protocols, and the bytes of the mesh's own messages.

The messages of ``veil.model.wire`` and of the features are held by tests/unit/model/wire/vectors/.
"""

import re
from itertools import count
from pathlib import Path

from msgspec import inspect

from tests.unit.model.wire.examples import example
from tests.unit.surface.entries import Entries, Name
from veil.cluster.mesh import messages
from veil.model.wire.codec import Message, encode

SOURCES = Path(messages.__file__).parents[2]
_PROTOCOL = re.compile(r'^(?!USER_AGENT)[A-Z_]+ = "(/?[a-z/-]+/[0-9]+)"$', re.M)


def wire() -> Entries:
    named = {name for path in SOURCES.rglob("*.py") for name in _PROTOCOL.findall(path.read_text())}
    found: Entries = {Name("wire", "protocol", name): {} for name in named}
    for kind in vars(messages).values():
        if isinstance(kind, type) and issubclass(kind, Message) and kind.__module__ == messages.__name__:
            written = encode(example(inspect.type_info(kind), count(1)))
            found[Name("wire", "message", str(kind.__struct_config__.tag))] = {"bytes": written.hex()}
    return found
