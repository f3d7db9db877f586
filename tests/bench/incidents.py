#!/usr/bin/env python3
"""Takes Klamm, librdkafka and Java through the same incidents on three nodes of Apache Kafka.

A full run takes about 35 minutes. It writes the table and the plot of docs/bench/incidents.md, which describes the
method. It fails if Klamm loses or reorders a record, needs a restart, or repeats records where Java does not.
"""

import os
import pathlib
import sys

from klammtest import peers
from klammtest.run import ROOT

import cases
import plots
from incident import catalog, checker, clients, page
from incident.cluster import INTERNAL_TOPICS, SPREAD, IncidentCluster
from incident.run import Run
from program import DOCS, Page, Parser, progress

QUICK = ["exactly-once", "deploy-cooperative", "rolling-restart", "black-hole"]


def parse_options():
    parser = Parser("incidents", __doc__, "--quick", "--busy-ok", example="--case outage --protocol consumer")
    parser.add_filter("--case", [incident.name for incident in (*catalog.ALL, catalog.CONTROL)])
    parser.add_filter("--client", clients.ALL)
    parser.add_argument("--protocol", choices=clients.PROTOCOLS, help="of the groups (eager); needs --case or --client")
    timelines = ROOT / "build" / "incidents"
    parser.add_argument("--out", type=pathlib.Path, default=timelines, help="folder of the timelines (build/incidents)")
    options = parser.start()
    if options.protocol and not (options.case or options.client):
        parser.error("--protocol needs --case or --client, because the page describes the default protocol")
    return options


def show(name, result):
    ages = [f"{stage} {age.median:.2f}, at worst {age.worst:.2f} s" for stage, age in result.ages.items() if age]
    harm = page.describe_harm(result.harm) or "no harm"
    print(f"  {name:10}  {'; '.join(ages)}; {result.errors} errors; {harm}", file=sys.stderr, flush=True)


def play(cluster, incident, chosen_clients, options, versions):
    """Returns a Result for each client's name, and adds the clients' versions to `versions`."""
    run = Run(cluster, incident, chosen_clients, options.protocol or "eager")
    try:
        results = run.play()
    finally:
        run.close(options.out / f"{incident.name}.txt")
    versions |= {team.client.name: version for team in run.teams for version in team.texts("version")}
    for name, result in results.items():
        show(name, result)
        if incident is catalog.CONTROL and "stored twice" not in result.harm:
            sys.exit(f"bench: the checker has found no duplicates, although {name} ran without idempotence")
    return results


def failure(incident, results):
    """Returns why the run fails because of this incident, or None."""
    if cases.OURS not in results or incident is catalog.CONTROL:
        return None
    ours, javas = results[cases.OURS].harm, results[cases.JAVA].harm if cases.JAVA in results else {}
    harm = checker.avoidable(ours, javas, incident.may_repeat)
    return f"{incident.name}: Klamm has {page.describe_harm(harm)}" if harm else None


def main():
    options = parse_options()
    wanted = options.case or (options.quick and [*QUICK, catalog.CONTROL.name])
    incidents = [incident for incident in (catalog.CONTROL, *catalog.ALL) if not wanted or incident.name in wanted]
    names = options.client or ([cases.OURS] if options.quick else list(clients.ALL))
    chosen_clients = [client for client in clients.ALL.values() if client.name in names]
    options.out.mkdir(parents=True, exist_ok=True)
    os.environ["KLAMM_SHORT_LIVED_KAFKA"] = "1"  # the nodes restart often

    document, results, versions = Page("incidents.md", options), {}, {}
    if not document.is_trial:
        plots.set_style()  # fails now if matplotlib is absent, not at the end
    progress("starting Apache Kafka")
    with IncidentCluster() as cluster:
        cluster.start().create_topics(INTERNAL_TOPICS, SPREAD[:1], {"cleanup.policy": "compact"})
        for number, incident in enumerate(incidents, 1):
            progress(f"{incident.name} ({number} of {len(incidents)}): {incident.title}")
            results[incident.name] = play(cluster, incident, chosen_clients, options, versions)

    libraries = "".join(f"{name} {version}, " for name, version in versions.items())
    document.publish(
        f"{libraries}Apache Kafka {peers.kafka_version()} and its Java client.\n",
        page.results_table(results, [client.name for client in chosen_clients]),
    )
    if not document.is_trial:
        page.draw(results, DOCS / "incidents.png")
    failures = [text for incident in incidents if (text := failure(incident, results[incident.name]))]
    sys.exit("\n".join([*failures, f"The timelines are in {options.out}."]) if failures else 0)


if __name__ == "__main__":
    main()
