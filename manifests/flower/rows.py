"""Reads a site's patients from its dataset: from `rows.csv`, or from the database that `login.json` names."""

import json
from pathlib import Path

import numpy as np

DATASET = Path("/data")


def load():
    """Returns the measurements and the diagnoses, which are the last column."""
    if (login := DATASET / "login.json").exists():
        import pg8000.native

        with pg8000.native.Connection(**json.loads(login.read_text())) as database:
            table = np.array(database.run("SELECT * FROM patients"), dtype=float)
    else:
        table = np.loadtxt(DATASET / "rows.csv", delimiter=",")
    return table[:, :-1], table[:, -1]
