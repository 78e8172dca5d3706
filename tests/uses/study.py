"""What docs/how-to/run-a-study.md takes for granted: the image's archive, and each site's rows."""

import json
import re
import subprocess
from pathlib import Path
from typing import Any

from tests.e2e.cluster.dev_cluster import ROOT
from tests.pythons import released_python
from tests.uses.python_image import packages_of, write_python_image
from veil.cli.dev_cluster.layout import ORGANISATIONS

GUIDE = (ROOT / "docs/how-to/run-a-study.md").read_text()
EXAMPLE = ROOT / "manifests" / "flower"
OFFLINE = {"FLWR_TELEMETRY_ENABLED": "0", "FLWR_DISABLE_UPDATE_CHECK": "1"}
PASSWORD = "k7q2x9m4"
"""The guide's password of city's database."""
POINTS_MAX = 2

_POOLED = """
import json
import numpy as np
from sklearn.datasets import load_breast_cancer
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

table = np.column_stack(load_breast_cancer(return_X_y=True))
kept, *sites = (table[start::4] for start in range(4))
pooled = np.concatenate(sites)
model = make_pipeline(StandardScaler(), LogisticRegression()).fit(pooled[:, :-1], pooled[:, -1])
right = int((model.predict(kept[:, :-1]) == kept[:, -1]).sum())
print(json.dumps({"kept": kept.tolist(), "sites": [site.tolist() for site in sites], "right": right}))
"""


class Patients:
    """Has each site's ``rows`` as CSV, and those that the researcher keeps."""

    def __init__(self) -> None:
        paths = {"PYTHONPATH": f"{packages_of('flower')}:{packages_of('scikit-learn')}"}
        self.data: dict[str, Any] = json.loads(subprocess.check_output([released_python(), "-c", _POOLED], env=paths))
        self.rows = {
            site: "".join(",".join(map(str, row)) + "\n" for row in rows)
            for site, rows in zip(ORGANISATIONS, self.data["sites"], strict=True)
        }

    def check_model(self, file: Path) -> None:
        """Fails if it gets clearly fewer of the kept rows right than a model of the pooled rows."""
        model, kept = json.loads(file.read_text()), self.data["kept"]
        scores = [sum(map(float.__mul__, model["weights"], row)) + model["bias"] for row in kept]
        right = sum((score > 0) == row[-1] for score, row in zip(scores, kept, strict=True))
        print(f"of {len(kept)} rows, the sites' model gets {right} right, and the pooled one {self.data['right']}")
        assert 100 * (self.data["right"] - right) / len(kept) <= POINTS_MAX


def write_flower_image(archive: Path) -> None:
    variables = ["FLWR_HOME=/tmp/flwr", *map("=".join, OFFLINE.items())]
    files = {"/packages/rows.py": EXAMPLE / "rows.py"}
    write_python_image(archive, "veil.dev/flower:1", packages_of("flower"), files=files, variables=variables)


def for_each_site(text: str) -> str:
    """Returns the guide's text with each command of the prompt `site$` once for each organisation."""
    return re.sub(r"^site(\$ .*\n(?:(?!\w*\$ |```).*\n)*)", r"\1lab\1city\1", text, flags=re.M)
