"""Stores the samples in one JSON file, with a line for each cell. A cell is one program in one case."""

import json
import os
import statistics


class Results:
    """Threading: one thread."""

    def __init__(self, path=None, keep=True):
        """Starts with the file's cells if `keep` is set. Without a path, it saves nothing."""
        stored = json.loads(path.read_text()) if path and keep and path.exists() else {"runs": [], "cells": []}
        self.path, self.runs = path, stored["runs"]
        self.cells = {(cell["case"], cell["subject"]): cell for cell in stored["cells"]}

    def keep_only(self, cases):
        """Forgets the cells of all other cases."""
        names = {case.name for case in cases}
        self.cells = {key: cell for key, cell in self.cells.items() if cell["case"] in names}

    def begin(self, run):
        """Records the conditions of the samples that follow. They replace the samples of earlier runs, cell by cell."""
        self.runs.append(run)

    def cell(self, case, subject):
        key, run = (case.name, subject), len(self.runs) - 1
        if self.cells.get(key, {}).get("run") != run:
            self.cells[key] = {"case": case.name, "subject": subject, "run": run}
        return self.cells[key]

    def add(self, case, subject, sample):
        for field, figure in sample.items():
            rounded = round(figure) if figure >= 100 else round(figure, 2)
            self.cell(case, subject).setdefault(field, []).append(rounded)
        self.save()

    def add_failure(self, case, subject):
        cell = self.cell(case, subject)
        cell["failures"] = cell.get("failures", 0) + 1
        self.save()

    def save(self):
        """Replaces the file atomically, so an interruption keeps the old contents."""
        if self.path is None:
            return
        runs, cells = (",\n".join(map(json.dumps, part)) for part in (self.runs, self.cells.values()))
        self.path.parent.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(".new")
        new.write_text(f'{{"runs": [\n{runs}\n], "cells": [\n{cells}\n]}}\n')
        os.replace(new, self.path)

    def runs_in_use(self):
        """Returns the runs that the cells come from, the busiest first."""
        used = {cell["run"] for cell in self.cells.values()} or {len(self.runs) - 1}
        return sorted((self.runs[index] for index in used), key=lambda run: run["idle"])

    def figures(self, case, subject, field):
        return self.cells.get((case.name, subject), {}).get(field, [])

    def median(self, case, subject, field):
        figures = self.figures(case, subject, field)
        return statistics.median(figures) if figures else None

    def ratio(self, case, subject, other, field):
        """Returns None unless both have a figure."""
        first, second = self.median(case, subject, field), self.median(case, other, field)
        return first / second if first and second else None
