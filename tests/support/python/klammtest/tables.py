"""Reads the tables in support/tables, which the C++ and the Python tests share."""

import json
from pathlib import Path

TABLES = Path(__file__).resolve().parents[2] / "tables"


def read_table(name):
    """Returns the rows of NAME.json, each as a dict with a "name"."""
    return json.loads((TABLES / f"{name}.json").read_text(encoding="utf-8"))
