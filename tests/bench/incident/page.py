"""Makes the table and the plot of docs/bench/incidents.md. `results` has {client: Result} for each incident's name."""

import math

import cases
import plots
from report import table

from . import catalog, clients

STAGES = {"read": "Read by a group", "copied": "Copied exactly once"}
MISSING = {"read": {"lost", "skipped"}, "copied": {"lost", "not copied"}}
STYLES = dict(zip(clients.ALL, (plots.STYLES[name] for name in (cases.OURS, cases.LIBRDKAFKA, cases.JAVA))))


def worst(result, stage):
    """Returns the longest delay. It is infinite if an acknowledged record is missing, and None if nothing ran."""
    if stage not in result.ages:
        return None
    age = result.ages[stage]
    return math.inf if not age or MISSING[stage] & result.harm.keys() else age.worst


def seconds(figure):
    if figure in (None, math.inf):
        return "never" if figure else "-"
    return f"{figure:.0f}" if figure >= 9.95 else f"{figure:.2f}" if figure < 0.1 else f"{figure:.1f}"


def is_better(peer, ours, stage):
    """A client that gives up on its late records would otherwise look fast."""
    if stage not in peer.ages or "not sent" in peer.harm:
        return False
    return worst(peer, stage) < min(worst(ours, stage) * 0.95, worst(ours, stage) - 0.5)


def describe_harm(harm):
    singular = {("restarts", 1): "1 restart", ("stuck", True): "stuck"}
    return ", ".join(singular.get((kind, count), f"{count:,} {kind}") for kind, count in harm.items())


def cell(result, ours):
    def figure(stage):
        text = seconds(worst(result, stage))
        return f"**{text}**" if is_better(result, ours, stage) else text

    return " / ".join(map(figure, STAGES)) + (f"; *{describe_harm(result.harm)}*" if result.harm else "")


def rows_of(results):
    return [(incident.title, results[incident.name]) for incident in catalog.ALL if incident.name in results]


def results_table(results, names):
    def row(title, by_client):
        return [title, *(cell(by_client[name], by_client.get(cases.OURS, by_client[name])) for name in names)]

    return table(["longest delay in seconds: read / copied", *names], [row(*each) for each in rows_of(results)])


def bar_label(result, stage):
    """Names each kind of harm once: in the copier's panel if it is the copier's, or if no group has run."""

    def stage_of(kind):
        is_copiers = "copied" in kind or (kind == "stuck" and "not copied" in result.harm)
        return "copied" if is_copiers or "read" not in result.ages else "read"

    harm = {kind: count for kind, count in result.harm.items() if stage_of(kind) == stage}
    return f"{seconds(worst(result, stage))}   {describe_harm(harm)}" if stage in result.ages else ""


def draw(results, path):
    from matplotlib.figure import Figure

    titles, rows = zip(*rows_of(results))
    delays = [worst(result, stage) or 0 for row in rows for result in row.values() for stage in STAGES]
    longest = 1.1 * max(filter(math.isfinite, delays))  # the length of "never"
    figure = Figure(figsize=(12, 10))
    panels = figure.subplots(1, len(STAGES), sharex=True, sharey=True)
    for axes, (stage, title) in zip(panels, STAGES.items()):
        for shift, (client, (colour, _)) in zip((-0.26, 0, 0.26), STYLES.items()):
            lengths = [min(worst(row[client], stage) or 0, longest) for row in rows]
            places = [at + shift for at in range(len(rows))]
            bars = axes.barh(places, lengths, 0.25, color=colour, label=client)
            axes.bar_label(bars, [bar_label(row[client], stage) for row in rows], padding=2, fontsize=7)
        axes.set(title=title, xlabel="longest delay of a record (s): shorter is better", xlim=(0, 1.6 * longest))
        axes.set_axisbelow(True)
        axes.grid(axis="x", color="0.9")
    panels[0].set_yticks(range(len(titles)), titles)
    panels[0].set_ylim(len(titles) - 0.4, -0.6)
    panels[-1].legend(loc="upper right", frameon=False)
    figure.savefig(path, dpi=110)
