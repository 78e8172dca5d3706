"""Gives the client's wheel the metadata of Veil's own, without the libraries that are left out."""

import re
import tomllib
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface


class ClientMetadata(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        veil = tomllib.loads(Path(self.root, "../../pyproject.toml").read_text(encoding="utf-8"))["project"]
        metadata.update({field: veil[field] for field in ("license", "requires-python", "scripts")})
        metadata["dependencies"] = [
            line for line in veil["dependencies"] if re.split(r"[^\w-]", line)[0] not in self.config["left-out"]
        ]
