#!/usr/bin/env python3
"""Tests the benchmark's payloads, checksums, samples, goals, tables and error handling."""
import argparse
import io
import json
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

from klammtest.cluster import ClusterError
from klammtest.wire import ProtocolError, crc32c

import bench
import brokers
import cases
import clients
import goals
import latency
import machine
import payload
import report
import throughput
from results import Results

RUN = {
    "date": "2026-11-21",
    "commit": "c0ffee",
    "processors": 2,
    "model": "x",
    "memory_gb": 8,
    "system": "s",
    "kernel": "k",
    "congestion_control": "cubic",
    "disk": "tmpfs",
    "versions": {"klamm": "1"},
    "absent": {"Java": "no java"},
}


class Bench(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.results = Results(self.folder / "results.json")
        self.results.begin(RUN)

    def samples(self, case, client, figures, field="client_cpu_ns", broker=goals.HERE):
        for number, figure in enumerate(figures):
            self.results.add(case, client, broker, {field: figure, "idle": 99.0, "round": number, "verified": True})

    def test_payload_lines_have_the_requested_size_and_are_reproducible(self):
        for size in cases.SIZES:
            payload.write(self.folder / "a", size, 300)
            payload.write(self.folder / "b", size, 300)
            lines = (self.folder / "a").read_bytes().split(b"\n")
            self.assertEqual({len(line) for line in lines}, {size})
            self.assertEqual(len(lines), 300)
            self.assertGreater(len(set(lines)), 280)
            self.assertEqual((self.folder / "a").read_bytes(), (self.folder / "b").read_bytes())
            self.assertTrue(all(json.loads(line) for line in lines))

    def test_checksum_is_crc32c(self):
        self.assertEqual(crc32c(b"123456789"), 0xE3069283)

    def test_remeasuring_a_case_replaces_only_its_own_samples(self):
        self.samples(goals.PLAIN, "klamm", [1, 2, 3])
        self.samples(goals.PLAIN, "librdkafka", [9])
        self.results.forget(goals.PLAIN, "klamm", goals.HERE)
        self.samples(goals.PLAIN, "klamm", [5])
        stored = Results(self.folder / "results.json")
        self.assertEqual(stored.figures(goals.PLAIN, "klamm", goals.HERE, "client_cpu_ns"), [5])
        self.assertEqual(stored.figures(goals.PLAIN, "librdkafka", goals.HERE, "client_cpu_ns"), [9])

    def test_failed_write_leaves_results_file_intact(self):
        self.samples(goals.PLAIN, "klamm", [1])
        with mock.patch.object(pathlib.Path, "write_text", side_effect=OSError("disk full")), self.assertRaises(
            OSError
        ):
            self.samples(goals.PLAIN, "klamm", [2])
        self.assertEqual(
            Results(self.folder / "results.json").figures(goals.PLAIN, "klamm", goals.HERE, "client_cpu_ns"), [1]
        )

    def test_identical_runs_are_stored_once(self):
        self.samples(goals.PLAIN, "klamm", [1])
        again = Results(self.folder / "results.json")
        again.begin(dict(RUN))
        self.assertEqual(len(again.runs), 1)

    def test_a_goal_is_checked_by_the_ratio_of_medians(self):
        check = goals.at_most(1 / 5, goals.PLAIN, "client_cpu_ns", "ns")
        self.assertIsNone(check(self.results))
        self.samples(goals.PLAIN, "klamm", [60, 70, 900])
        self.samples(goals.PLAIN, "librdkafka", [300, 350, 360])
        self.assertEqual(check(self.results), ("1/5.0: 70 beside 350 ns", True))
        self.assertFalse(goals.at_most(1 / 6, goals.PLAIN, "client_cpu_ns", "ns")(self.results)[1])

    def test_idempotence_goal_uses_per_round_pairs(self):
        case = "idempotence/100B/pinned"
        self.samples(case, "klamm acks=1", [100, 200, 100])
        self.samples(case, "klamm idempotent", [104, 206, 120])
        figure, met = goals.within(5, case, "klamm acks=1", "klamm idempotent")(self.results)
        self.assertTrue(met, figure)
        self.assertTrue(figure.startswith("+4.0 % (3 pairs"), figure)

    def test_idempotence_goal_uses_only_rounds_that_measured_both_clients(self):
        case = "idempotence/100B/pinned"
        self.results.taken = "yesterday"
        self.samples(case, "klamm acks=1", [500, 100])
        self.samples(case, "klamm idempotent", [None, 104])
        self.results.taken = "today"
        self.samples(case, "klamm idempotent", [900])
        figure, met = goals.within(5, case, "klamm acks=1", "klamm idempotent")(self.results)
        self.assertTrue(met, figure)
        self.assertTrue(figure.startswith("+4.0 % (1 pairs"), figure)

    def test_goals_ignore_zero_and_negative_figures(self):
        case = "idempotence/100B/pinned"
        for client in ("klamm", "klamm acks=1", "klamm idempotent"):
            self.samples(case, client, [-3.0])
        self.samples(case, "librdkafka", [9.0])
        self.samples(case, "klamm", [0.0], broker=goals.THERE)
        for check in (
            goals.at_most(1, case, "client_cpu_ns", "ns"),
            goals.within(5, case, "klamm acks=1", "klamm idempotent"),
            goals.same_client(1, case, "client_cpu_ns"),
        ):
            self.assertIsNone(check(self.results))
        self.assertIsNone(machine.per_record(-0.1, 1000))
        self.assertIsNone(machine.per_record(0.1, 0))
        self.assertEqual(machine.per_record(0.1, 1000), 100000.0)

    def test_report_flags_samples_from_separate_runs_or_a_busy_machine(self):
        self.results.taken = "yesterday"
        self.samples(goals.PLAIN, "librdkafka", [9, 9])
        self.results.taken = "today"
        self.samples(goals.PLAIN, "klamm", [1])
        self.results.add(goals.PLAIN, "klamm", goals.HERE, {"client_cpu_ns": 1, "idle": 40.0, "round": 1})
        self.assertEqual(report.rounds(self.results, goals.PLAIN, "librdkafka", goals.HERE), "2, apart")
        self.assertEqual(report.rounds(self.results, goals.PLAIN, "klamm", goals.HERE), "2, 1 busy")
        self.assertIn("separate runs", goals.at_most(1 / 5, goals.PLAIN, "client_cpu_ns", "ns")(self.results)[0])
        self.assertIn("1 rounds with less than 90 %", report.machines(self.results))

    def test_figures_from_different_machines_are_not_compared(self):
        self.samples(goals.PLAIN, "librdkafka", [10], "rate")
        self.results.begin({**RUN, "kernel": "another"})
        self.samples(goals.PLAIN, "klamm", [90], "rate")
        figure, met = goals.at_least(4, goals.PLAIN)(self.results)
        self.assertIn("another machine", figure)
        self.assertIsNone(met)
        self.assertEqual(list(goals.compared(self.results)), [])

    def test_peer_goal_is_missed_if_a_peer_is_faster(self):
        wanted = len(list(goals.to_compare(cases.all_cases())))
        self.assertIn(f"| 0 of {wanted} cells measured |  |", report.peer_goal(self.results, []))
        self.samples(goals.READ, "klamm", [1e6], "rate")
        self.samples(goals.READ, "franz-go", [2e6], "rate")
        self.samples(goals.PLAIN, "klamm", [1e6], "rate")
        self.assertEqual(list(goals.compared(self.results)), [(goals.READ, goals.HERE, 1e6, "franz-go", 2e6)])
        self.assertIn(
            f"1 of {wanted} cells measured, 1 of them in fewer or shorter rounds than 5 × 5 s, "
            "too short to warm up a JVM | **missed** in 1",
            report.goal_table(self.results),
        )

    def test_peer_goal_is_met_only_when_all_cells_are_measured(self):
        cells = [(case, broker, 2e6, peer, 1e6) for case, broker, peer in goals.to_compare(cases.all_cases())]
        self.assertTrue(report.peer_goal(self.results, cells).endswith("| met |"))
        self.assertTrue(report.peer_goal(self.results, cells[1:]).endswith("| none slower so far |"))

    def test_payload_check_counts_unknown_and_too_frequent_values(self):
        payload.write(self.folder / "a", 10, 20_000)
        lines = (self.folder / "a").read_bytes().split(b"\n")
        draw = random.Random(3).choices(lines, k=100_000)
        self.assertEqual(payload.strange(draw, lines), 0)
        self.assertEqual(payload.strange([*draw[1:], b"no line"], lines), 1)
        self.assertGreater(payload.strange(lines[:1] * 100_000, lines), 99_000)
        self.assertEqual(payload.strange([], lines), 0)

    def test_the_page_shows_medians_spread_and_absent_components(self):
        self.samples(goals.PLAIN, "klamm", [60, 70, 90])
        page = report.text(self.results, [])
        self.assertIn("70.0 (60.0-90.0)", page)
        self.assertIn("**Java: absent**", page)
        self.assertIn("Both ends shared one machine", page)

    def test_cases_are_chosen_by_name_prefix_and_glob(self):
        everything = cases.all_cases()
        self.assertEqual([case.name for case in cases.chosen(everything, [goals.PLAIN])], [goals.PLAIN])
        self.assertEqual(len(cases.chosen(everything, ["latency"])), 4)
        self.assertEqual(len(cases.chosen(everything, ["produce/1000B/*/acks1/p1/pinned"])), 4)
        with self.assertRaises(SystemExit):
            cases.chosen(everything, ["no-such-case"])

    def test_every_goal_names_a_case_that_exists(self):
        names = {case.name for case in cases.all_cases()}
        self.assertEqual(set(goals.cases_used()) - names, set())
        self.assertEqual({case.name for case in cases.chosen(cases.all_cases(), ["goals"])}, set(goals.cases_used()))


class FakeBroker:
    """A broker with an address that nothing listens on."""

    def __init__(self, name):
        self.name, self.closed, self.bootstrap = name, False, "127.0.0.1:1"

    def close(self):
        self.closed = True


class FakeRunner:
    """Fails with the given errors, or returns a sample."""

    def __init__(self, errors):
        self.errors = errors

    def round(self, _client, broker):
        if error := self.errors.get(broker):
            raise error
        return {"verified": True}


class Failures(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        silent = mock.patch.object(sys, "stderr", io.StringIO())
        silent.start()
        self.addCleanup(silent.stop)

    def run_case(self, errors, rounds=2):
        """Runs one client on both brokers, which already have samples. Returns the failed cells and the context."""
        context = mock.Mock(results=Results(self.folder / "results.json"))
        context.results.begin(RUN)
        for broker in (goals.HERE, goals.THERE):
            context.results.add("broker/fake", "none", broker, {"idle": 99.0})
        options = argparse.Namespace(quick=False, rounds=rounds, broker=None, absent={}, busy_ok=True, append=False)
        case = cases.Case("broker/fake", "startup", clients=["none"])
        with mock.patch.object(bench, "runner_of", lambda *_: FakeRunner(errors)), mock.patch.object(
            bench.machine, "idle_percent", lambda: 99.0
        ):
            wrong = bench.run_case(context, case, options, [clients.NoClient()], bench.Progress(4))
        return wrong, context

    def test_failure_discards_the_failed_cell_and_its_broker_but_keeps_other_cells(self):
        for error in (bench.Wrong("bad"), ProtocolError("gone"), KeyError("x"), subprocess.TimeoutExpired("klamm", 60)):
            wrong, context = self.run_case({goals.THERE: error})
            self.assertEqual(len(wrong), 1, wrong)
            self.assertIn(goals.THERE, wrong[0])
            context.brokers.release.assert_called_once_with(goals.THERE)
            self.assertEqual([one["round"] for one in context.results.of("broker/fake", "none", goals.HERE)], [0, 1])
            self.assertEqual(context.results.of("broker/fake", "none", goals.THERE), [])

    def missing(self, absent, environment):
        """Runs what_is_missing() on results without micro-benchmarks or plots, and returns its messages."""
        results = Results(self.folder / "results.json")
        results.begin({**RUN, "absent": absent})
        (self.folder / "README.md").write_text("")
        with mock.patch.dict(bench.os.environ, environment):
            return list(bench.what_is_missing(results, list(cases.micro_cases()), self.folder))

    def test_optional_components_are_required_only_in_ci(self):
        absent = {"bench-micro": "not built", "matplotlib": "no plots"}
        self.assertEqual(self.missing(absent, {"CI": ""}), [])
        self.assertEqual(len(self.missing(absent, {"CI": "true"})), 3)
        self.assertEqual(len(self.missing({}, {"CI": ""})), 3)

    def test_a_case_has_no_cells_if_its_program_is_missing(self):
        (micro_case,) = cases.micro_cases()
        options = argparse.Namespace(quick=False, broker=None, absent={"bench-micro": "not built"})
        self.assertEqual(bench.cells_of(micro_case, options, [clients.NoClient()]), [])
        self.assertEqual(
            len(
                bench.cells_of(
                    micro_case, argparse.Namespace(quick=False, broker=None, absent={}), [clients.NoClient()]
                )
            ),
            1,
        )

    def test_reasons_for_absent_components_contain_no_local_paths(self):
        found = [clients.Klamm(self.folder), clients.Librdkafka(self.folder)]
        self.assertEqual([why for why in bench.absences(found, self.folder).values() if "/" in why], [])

    def test_a_signal_aborts_the_run_instead_of_failing_a_cell(self):
        with self.assertRaises(SystemExit):
            self.run_case({goals.HERE: SystemExit(130)})

    def test_cleanup_failure_does_not_abort_the_run(self):
        context = mock.Mock()
        context.end_of_case.side_effect = ConnectionRefusedError("no broker")
        self.assertIn("no broker", bench.end_of_case(context, cases.Case("x", "consume"))[0])

    def test_topic_cleanup_does_not_hide_the_original_error(self):
        broker = FakeBroker(goals.HERE)
        topic = brokers.Topic(broker, "t", 1)
        self.assertFalse(topic.__exit__(KeyError, KeyError("x"), None))
        with self.assertRaises(OSError):
            topic.__exit__(None, None, None)
        broker.closed = True
        topic.__exit__(None, None, None)

    def test_remaining_brokers_are_stopped_if_one_fails_to_stop(self):
        both = brokers.Brokers("klamm-broker")
        both.running = {name: FakeBroker(name) for name in (goals.HERE, goals.THERE)}
        here, there = both.running.values()
        there.close = mock.Mock(side_effect=OSError("stuck"))
        with self.assertRaises(OSError):
            both.close()
        self.assertTrue(here.closed)
        self.assertFalse(both.folder.exists())

    def test_failed_cluster_start_raises_an_error_but_a_signal_exits(self):
        with brokers.create_broker(goals.HERE, "false", self.folder / "broker") as broker:
            self.assertRaises(ClusterError, broker.start)
            with mock.patch.object(broker, "await_ready", side_effect=SystemExit(143)):
                self.assertRaises(SystemExit, broker.start)

    def test_first_signal_exits_and_ignored_signals_stay_ignored(self):
        for one in bench.ENDING:
            self.addCleanup(signal.signal, one, signal.getsignal(one))
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        bench.end_by_signals()
        self.assertEqual(signal.getsignal(signal.SIGHUP), signal.SIG_IGN)
        with self.assertRaises(SystemExit) as ended:
            signal.raise_signal(signal.SIGINT)
        self.assertEqual(ended.exception.code, 130)
        signal.raise_signal(signal.SIGTERM)


class Rounds(unittest.TestCase):
    """Tests how a round interprets program output, without running any program."""

    def test_only_one_process_per_round_is_verified_by_reading_back(self):
        checked = []
        for kind in ("produce", "consume"):
            context = mock.Mock(quick=False, seconds=1.0, baselines={})
            runner = throughput.Throughput(context, cases.Case("x", kind))
            runner.fill = lambda _broker: 7_000_000
            counts = []
            runner.once = (
                lambda _client, _broker, records, check: checked.append(check)
                or counts.append(records)
                or {
                    "cpu": records * 1e-7,
                    "records": records,
                    "seconds": records * 5e-8,
                    "rate": 2e7,
                    "broker_cpu": 0.1,
                    "peak": 1.0,
                }
            )
            sample = runner.round(clients.Klamm("bin"), goals.HERE)
            processes = sample["processes"]
            self.assertEqual(checked[-processes:], [False] * (processes - 1) + [True])
            self.assertEqual(checked.count(True), 1)
            self.assertGreater(sum(counts[-processes:]), 19_000_000, "the round should last as long as requested")
            unmeasured = counts[: -processes - 3]  # the last three measure the startup cost
            self.assertGreaterEqual(max(unmeasured), 0.8 * runner.max_records())
            self.assertGreater(sample["client_cpu_ns"], 0)
            checked.clear()

    def test_cpu_figure_is_omitted_when_it_is_within_the_noise(self):
        runner = throughput.Throughput(mock.Mock(), cases.Case("x", "produce"))
        part = {"cpu": 0.5, "records": 10_000, "seconds": 0.1, "broker_cpu": 0.1, "peak": 1.0}
        sample = runner.sum_up([part], 0.7)
        self.assertIsNone(sample["client_cpu_ns"])
        self.assertEqual(sample["client_cpu_raw_ns"], 50_000.0)
        self.assertIn("nan", bench.show("x", "klamm", goals.HERE, sample))

    def test_pacing_cost_is_subtracted_each_round_for_klamm_but_not_java(self):
        runs = []

        def run(command, _folder):
            runs.append("pace" in command)
            return machine.Finished(0, '{"records": 1000, "p50_us": 1.0}', "", 0.02 if runs[-1] else 0.05, 1.0, 1.0)

        context = mock.Mock(seconds=1.0)
        context.filler.bin = pathlib.Path("bin")
        topic = mock.MagicMock()
        topic.__enter__.return_value.records.return_value = 2000
        with mock.patch.object(latency.machine, "run_measured", run), mock.patch.object(
            latency, "Topic", lambda *_: topic
        ), mock.patch.object(latency, "broker_cpu", lambda _broker: 0.0), mock.patch.object(
            latency, "program", lambda *_: ["program"]
        ):
            runner = latency.Latency(context, cases.Case("x", "latency", mode="latency", rate=1000))
            ours, java = clients.Klamm("bin"), clients.Java()
            samples = [runner.round(client, goals.HERE) for client in (ours, ours, java)]
        self.assertEqual(runs, [True, False, True, False, False])
        self.assertEqual([one["client_cpu_ns"] for one in samples], [5000.0, 5000.0, 25000.0])
        self.assertEqual([one["client_cpu_raw_ns"] for one in samples], [25000.0] * 3)

    def test_consumer_time_includes_joining_the_group(self):
        line = (
            "2026-11-21 10:00:00:000, 2026-11-21 10:00:02:000, 9.5367, 4.7684, 100000, 50000.0, 500, 1500, 6.3578, "
            "66666.6\n"
        )
        outcome = clients.Klamm("bin").outcome({"kind": "consume"}, machine.Finished(0, line, "", 0.1, 1.0, 2.0))
        self.assertEqual((outcome.records, outcome.seconds), (100_000, 2.0))


if __name__ == "__main__":
    unittest.main(verbosity=2)
