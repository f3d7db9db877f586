"""Draws the page's pictures. Each states its conditions, so that it can stand alone."""

import math
import sys

import cases
import machine

STYLES = {
    cases.OURS: ("#0b8457", "o"),
    cases.LIBRDKAFKA: ("#d55e00", "s"),
    cases.LIBRDKAFKA_DEFAULTS: ("#e6a800", "v"),
    cases.FRANZ: ("#8a6bb1", "^"),
    cases.JAVA: ("#3d7fc4", "D"),
}
GUARANTEES = "All but librdkafka (defaults) are idempotent and verify checksums. No compression."


def label(figure):
    return f"{figure:,.0f}" if figure >= 10 else f"{figure:.2g}"


def lines(axes, results, selected, names, scale, field="rate"):
    """Draws each client's `field` on a logarithmic axis, and writes Klamm's figures beside its points."""
    for client, (colour, marker) in STYLES.items():
        figures = [results.median(case, client, field) for case in selected]
        points = [(at, figure * scale) for at, figure in enumerate(figures) if figure]
        is_ours = client == cases.OURS
        if points:
            axes.plot(*zip(*points), color=colour, marker=marker, linewidth=2.6 if is_ours else 1.3, zorder=2 + is_ours)
        offset = (9, 4) if field == "rate" else (-18, -14)  # on the better side, where the peers should not be
        for at, figure in points if is_ours else []:
            axes.annotate(label(figure), (at, figure), offset, textcoords="offset points", color=colour, weight="bold")
    axes.set_yscale("log")
    axes.margins(y=0.15)
    axes.yaxis.get_major_locator().set_params(subs=(1, 2, 5), numticks=20)
    axes.yaxis.set_major_formatter(lambda figure, _: label(figure))
    axes.minorticks_off()
    axes.set_xticks(range(len(names)), names)
    axes.set_xlim(-0.2, len(names) - 0.65)
    axes.grid(axis="y", color="0.9")


def bars(axes, results, case, field, scale, title):
    """Draws a bar for each client, with its figure. A cost that would dwarf the others is cut, and gets an arrow."""
    figures = [(results.median(case, client, field) or 0) * scale for client in case.subjects]
    limit = math.inf if field == "rate" else 2 * sorted(figures)[-2] or math.inf
    colours = [STYLES[client][0] for client in case.subjects]
    drawn = axes.bar(case.subjects, [min(figure, limit) for figure in figures], color=colours)
    labels = [label(figure) + "\n↑" * (figure > limit) if figure else "" for figure in figures]
    axes.bar_label(drawn, labels, fontsize=7)
    axes.set(xticks=[], yticks=[])
    axes.set_xlabel(title, fontsize=8)
    axes.margins(y=0.25)
    axes.spines["left"].set_visible(False)


def tcp_reference(results, case):
    """Returns the MB/s of one bare TCP connection on the case's long link, or None."""
    rate = results.median(cases.tcp_reference(case), cases.BARE_TCP, "rate") if case.round_trip else None
    return rate and rate * case.size / 1e6


def round_trip(figure, results):
    panels = (cases.PRODUCE, cases.PRODUCE_12, cases.CONSUME, cases.CONSUME_12)
    row = figure.subplots(1, len(panels), sharey=True, width_ratios=[len(selected) + 0.5 for selected in panels])
    for axes, selected in zip(row, panels):
        names = [f"{case.round_trip} ms" if case.round_trip else "loopback" for case in selected]
        for at, case in enumerate(selected):
            if limit := tcp_reference(results, case):
                axes.plot(at, limit, "_", color="0.15", markersize=14, markeredgewidth=2, zorder=1)
                names[at] += f"\nTCP: {label(limit)}"
        first = selected[0]
        lines(axes, results, selected, names, first.size / 1e6)
        axes.set_title(f"{first.mode.title()}, {first.partitions} partition{'s' * (first.partitions > 1)}")
        axes.set_xlabel("round trip")
    row[0].set_ylabel("MB/s (log scale): higher is better")
    return f"{GUARANTEES} 1 kB records with keys. Black bars: one bare TCP connection. Java: loopback only."


def everyday(figure, results):
    panels = {"linger.ms=5": cases.RATES, "linger.ms=0": cases.NO_LINGER}
    left, right = figure.subplots(1, 2, sharey=True, width_ratios=(3, 2))
    for axes, (title, selected) in zip((left, right), panels.items()):
        lines(axes, results, selected, [f"{case.rate:,}" for case in selected], 1, "cpu_us")
        axes.set(title=f"{title}: lower is better", xlabel="records/s")
    left.set_ylabel("CPU per record (µs, log scale)")
    return (
        "One process sends and reads 100 B with keys; 24 partitions, three brokers. "
        "All but librdkafka (defaults) are idempotent. Java without its JIT threads."
    )


def partitions(figure, results):
    left, right = figure.subfigures(1, 2, width_ratios=(2, 3))
    axes = left.subplots()
    lines(axes, results, cases.PARTITIONS, [f"{case.partitions:,}" for case in cases.PARTITIONS], 1e-6)
    axes.set(title="Produce 100 B with keys: higher is better", xlabel="partitions")
    axes.set_ylabel("million records/s (log scale)")
    shown = {
        cases.LARGE: "produce 1,000 B\n1 partition",
        cases.READ_LARGE: "consume 1,000 B\n1 partition",
        cases.PARTITIONS[0]: "100 B with keys\n1 partition",
        cases.PARTITIONS[2]: "100 B with keys\n1,000 partitions",
    }
    right.suptitle("Client CPU per record (ns): lower is better", fontsize="large")
    for axes, (case, title) in zip(right.subplots(1, len(shown)), shown.items()):
        bars(axes, results, case, "cpu_ns", 1, title)
    return f"{GUARANTEES} Each group of bars has its own scale; ↑ marks a cut bar."


def peak(figure, results):
    left, right = figure.subfigures(1, 2, width_ratios=(2, 1))
    left.suptitle("Pinned settings, million records/s: higher is better", fontsize="large")
    for axes, case in zip(left.subplots(1, len(cases.PINNED)), cases.PINNED):
        bars(axes, results, case, "rate", 1e-6, case.title.removesuffix(", pinned"))
    right.suptitle("Median latency (µs): lower is better", fontsize="large")
    for axes, case in zip(right.subplots(1, len(cases.LATENCY)), cases.LATENCY):
        bars(axes, results, case, "p50_us", 1, case.title.partition(" at ")[0])
    return (
        "Loopback, one partition, acks=1. Pinned: 1 MB batches. Latency: linger.ms=0, 10,000 records/s. "
        "Each group of bars has its own scale; ↑ marks a cut bar."
    )


PICTURES = [
    ("round-trip.png", "Rate against round trip", round_trip, 4.0),
    ("everyday.png", "CPU to send and read a record, against the rate of records", everyday, 3.5),
    ("partitions.png", "Rate against partitions, and CPU per record", partitions, 3.0),
    ("peak.png", "Rate with pinned settings, and latency", peak, 2.3),
]


def add_caption(figure, run, text):
    """Puts the legend and the conditions into a strip at the bottom."""
    from matplotlib.lines import Line2D

    names = [f"{client} {run['versions'].get(client, '')}" for client in STYLES]
    handles = [Line2D([], [], color=colour, marker=marker) for colour, marker in STYLES.values()]
    figure.legend(handles, names, loc="upper center", ncol=len(names), frameon=False, borderaxespad=0)
    busy = " THE MACHINE WAS BUSY." if run["idle"] < machine.IDLE_WANTED else ""
    disk = run["disk"].removesuffix(" of huge pages")  # not in every case
    shared = f"Client and klamm-broker shared {run['processors']} cores ({run['model']}); data on {disk}."
    figure.text(0.5, 0.05, f"{text}\n{shared} {run['date']}.{busy}", ha="center", fontsize=8, color="0.3")


def set_style():
    import matplotlib

    matplotlib.rcParams.update(
        {"font.size": 9, "axes.spines.top": False, "axes.spines.right": False, "figure.constrained_layout.use": True}
    )


def draw(results, out):
    """Returns (file, title) of each picture that was drawn."""
    try:
        from matplotlib.figure import Figure
    except ImportError:
        print("bench: matplotlib is absent: no plots", file=sys.stderr)
        return []
    set_style()
    has_everyday = any(results.figures(case, client, "cpu_us") for case in cases.RATES for client in STYLES)
    pictures = [picture for picture in PICTURES if has_everyday or everyday not in picture]
    for file, _, plot, height in pictures:
        figure = Figure(figsize=(10, height))
        body, caption = figure.subfigures(2, 1, height_ratios=(height - 0.6, 0.6))
        add_caption(caption, results.runs_in_use()[0], plot(body, results))
        figure.savefig(out / file, dpi=110)
    return [(file, title) for file, title, *_ in pictures]
