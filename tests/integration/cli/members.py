"""A founded cluster on anvil, whose members run `veil`."""

from dataclasses import dataclass
from typing import Any

from tests.integration.chain.organisations.founded import Founded
from tests.integration.cli.registry_place import Place


@dataclass
class Members:
    """alpha, beta and gamma; the machine `second` is alpha's too."""

    place: Place
    founded: Founded

    def key(self, name: str) -> tuple[str, ...]:
        if not (path := self.place.root / name).exists():
            self.founded[name].signer.save(path)
        return ("--keystore", str(path))

    async def run(self, name: str, line: str) -> Any:
        return await self.place.node(*line.split(), *self.key(name))

    async def listed(self) -> dict[str, Any]:
        return {one["name"]: one for one in await self.place.node("organisation", "list")}
