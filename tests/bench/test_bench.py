#!/usr/bin/env python3
"""Tests the benchmark's payloads, results, goals, page and error handling. It runs no client or broker."""

import argparse
import io
import json
import pathlib
import signal
import sys
import tempfile
import unittest
from unittest import mock

import bench
import cases
import clients
import everyday
import goals
import link
import machine
import payload
import program
import report
import runner
import threads
from cases import FRANZ, JAVA, LIBRDKAFKA, OURS
from goals import MET, MISSED
from incident import checker, page
from incident.run import Result
from results import Results

RUN = {"date": "2026-11-21", "commit": "c0ffee", "processors": 2, "model": "x", "idle": 99, "versions": {OURS: "1"}}
FIRST, SECOND = cases.ROWS[:2]


class WithResults(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.reopen()

    def reopen(self):
        self.results = Results(self.folder / "results.json")
        self.results.begin(RUN)


class Figures(WithResults):
    def test_payload_lines_are_distinct_json_of_the_requested_size(self):
        for size in {case.size for case in cases.ALL}:
            count = 300 if size <= 1000 else 2
            payload.write(self.folder / "a", size, count)
            lines = set((self.folder / "a").read_bytes().split(b"\n"))
            self.assertEqual((len(lines), {len(line) for line in lines}), (count, {size}))
            self.assertTrue(all(map(json.loads, lines)))

    def test_a_new_run_replaces_only_the_cells_that_it_measures_or_fails(self):
        for client in (OURS, LIBRDKAFKA, JAVA):
            self.results.add(FIRST, client, {"rate": 1})
        self.reopen()
        self.results.add(FIRST, OURS, {"rate": 2})
        self.results.add(FIRST, OURS, {"rate": 3})
        self.results.add_failure(FIRST, JAVA)
        self.reopen()
        rates = [self.results.figures(FIRST, client, "rate") for client in (OURS, LIBRDKAFKA, JAVA)]
        self.assertEqual(rates, [[2, 3], [1], []])

    def test_the_goal_against_librdkafka_allows_15_percent(self):
        self.assertEqual(goals.against_librdkafka(self.results, FIRST), "")
        self.results.add(FIRST, LIBRDKAFKA, {"rate": 100, "cpu_ns": 100})
        for rate, cpu, verdict in [
            (175, 114, MET),
            (173, 50, MISSED),
            (300, 116, MISSED),
            (88, 50, MISSED),
            (86, 50, goals.SLOWER),
        ]:
            self.reopen()
            self.results.add(FIRST, OURS, {"rate": rate, "cpu_ns": cpu})
            self.assertEqual(goals.against_librdkafka(self.results, FIRST), verdict, (rate, cpu))

    def test_the_page_names_the_best_peer_where_it_clearly_wins(self):
        self.results.add(FIRST, OURS, {"rate": 100_000, "cpu_ns": 500, "memory_mb": 11})
        self.results.add(FIRST, LIBRDKAFKA, {"rate": 120_000, "cpu_ns": 400, "memory_mb": 10})
        self.results.add(FIRST, FRANZ, {"rate": 200_000, "cpu_ns": 900, "memory_mb": 90})
        self.results.add(SECOND, OURS, {"rate": 100_000})
        self.results.add(SECOND, FRANZ, {"rate": 114_000})
        with mock.patch.object(cases, "REASONS", {FIRST.name: "Because.", SECOND.name: "Outdated."}):
            sentences = list(report.peer_wins(self.results))
        expected = (
            "- Produce 1,000 B, 2 ms round trip: franz-go is faster (200 MB/s against 100 MB/s); "
            "librdkafka (matched) needs less CPU per record (400 ns against 500 ns). Because."
        )
        self.assertEqual(sentences, [expected])
        verdicts = [goals.against_all_peers(self.results, case) for case in (FIRST, SECOND)]
        self.assertEqual(verdicts, [MISSED, MET])

    def test_klamm_is_shown_as_the_winner_only_if_it_beats_librdkafka_both_ways(self):
        for client, rate in zip(cases.NATIVE_CLIENTS, (200_000, 100_000, 400_000)):
            self.results.add(FIRST, client, {"rate": rate})
        table = report.client_table(self.results, [("", FIRST, "rate")])
        self.assertIn("| 200 MB/s | 100 MB/s | **400 MB/s** |", table)

    def test_a_long_link_is_compared_with_librdkafkas_defaults_and_with_bare_tcp(self):
        self.results.add(cases.bare_tcp(20), cases.BARE_TCP, {"rate": 190_000})
        for partitions, rate in ((1, 88_000), (12, 86_000)):
            case = cases.over_link("acks1", 20, partitions)
            self.results.add(case, OURS, {"rate": rate})
            self.results.add(case, cases.LIBRDKAFKA_DEFAULTS, {"rate": 100_000})
        for row in (f"| 190 MB/s | 88.0 MB/s | 100 MB/s | 0.88× | {MET} |", f"| 0.86× | {MISSED} |"):
            self.assertIn(row, report.link_goal_table(self.results))

    def test_a_transfer_must_have_four_times_the_rate_of_the_faster_peer(self) -> None:
        for case, rate in zip(cases.TRANSFERS, (35_000, 34_000)):
            for subject, theirs in zip(case.subjects, (rate, 5_000, 10_000)):
                self.results.add(case, subject, {"rate": theirs, "connections": 2, "memory_mb": 20})
        table = report.transfer_table(self.results)
        for row in (f"| 10.0 MB/s | 3.50× | {MET} | 2 / 2 / 2 |", f"| 3.40× | {MISSED} |", "not measured"):
            self.assertIn(row, table)

    def test_a_transfer_is_timed_as_a_whole_and_must_be_complete(self) -> None:
        result = {"done": 600, "seconds": 60, "rate": 99} | dict.fromkeys(runner.TRANSFER_FIELDS, 1)
        self.assertEqual(runner.transfer_sample(result, 600)["rate"], 10)
        self.assertRaises(runner.VerificationError, runner.transfer_sample, result, 601)

    def test_programs_that_run_together_are_measured_separately(self) -> None:
        script = "import socket, sys, time; held = [socket.socket() for _ in sys.argv]; print(len(held)); time.sleep(4)"
        commands = [[sys.executable, "-c", script, *words] for words in ([], ["a", "b"])]
        finished = machine.run_together(commands, self.folder, 60, None)
        self.assertEqual([(program.out, program.connections) for program in finished], [("1\n", 1), ("3\n", 3)])

    def test_without_root_the_long_links_are_skipped_and_the_page_says_so(self):
        fake = mock.Mock(sample=mock.Mock(return_value={"rate": 1}))
        options = argparse.Namespace(rounds=1, minutes=1, seconds=1, busy_ok=True, bin=None)
        cells = {FIRST: [OURS], cases.LARGE: [OURS]}
        with mock.patch.object(link, "is_possible", return_value=False), mock.patch.object(sys, "stderr"):
            self.assertEqual(bench.measure(cells, [], self.results, options, lambda *_: fake), [])
        fake.sample.assert_called_once_with(cases.LARGE, OURS)
        self.assertIn(report.LINKS_SKIPPED, report.page(self.results, []))

    def test_the_cells_of_a_removed_case_are_forgotten(self):
        for case in (FIRST, SECOND):
            self.results.add(case, OURS, {"rate": 1})
        self.results.keep_only([SECOND])
        self.assertEqual(list(self.results.cells), [(SECOND.name, OURS)])

    def test_librdkafka_at_its_defaults_gets_no_setting_that_the_case_does_not_name(self):
        client = clients.DefaultLibrdkafka(self.folder)
        tuned = [case for case in cases.ALL if client.name in case.subjects and client.settings(case)]
        self.assertEqual(tuned, [*cases.NO_LINGER, cases.ZSTD, cases.GZIP])
        self.assertEqual(client.settings(cases.GZIP), {"compression.type": "gzip"})

    def test_the_page_says_when_the_machine_was_busy(self):
        self.assertNotIn("busy", report.page(self.results, []))
        self.results.begin(RUN | {"idle": 40})
        self.assertIn("busy", report.page(self.results, []))

    def test_a_partial_rerun_does_not_hide_a_busy_run_or_missing_cells(self):
        for idle, case in ((40, FIRST), (100, SECOND)):
            self.results.begin(RUN | {"idle": idle})
            self.results.add(case, OURS, {"rate": 1})
        for words in ("busy", "from 2 runs", "cells are missing"):
            self.assertIn(words, report.page(self.results, []))

    def test_the_readme_and_the_page_show_the_recorded_figures(self):
        recorded = Results(program.DOCS / "results.json")
        self.assertEqual(report.EXCERPT.search(report.README.read_text())[0], report.summary(recorded))
        self.assertEqual((program.DOCS / "figures.md").read_text(), report.figures(recorded))

    def test_only_a_full_run_replaces_its_section_of_a_page(self):
        path = self.folder / "page.md"
        for words, expected in ((["--quick"], "old"), (["--busy-ok"], "old"), (["--case=a"], "old"), ([], "new")):
            path.write_text("# Title\n\n## Results\n\nold\n\n## Method\n")
            parser = program.Parser("name", "", "--quick", "--busy-ok", example="")
            parser.add_filter("--case", ["a"])
            with mock.patch.object(program, "describe_run", return_value=RUN), mock.patch.object(sys, "stdout"):
                program.Page(path, parser.parse_args(words)).publish("new\n")
            self.assertRegex(path.read_text(), f"^# Title\n\n## Results\n\n(2026.*\n\n)?{expected}\n\n## Method\n$")

    def test_lost_and_surplus_records_are_detected(self):
        runner.check_stored({"done": 5, "sent": 5}, 5)
        for stored in (4, 8):
            self.assertRaises(runner.VerificationError, runner.check_stored, {"done": 5, "sent": 7}, stored)

    def test_cases_are_chosen_by_name_prefix_and_glob(self):
        self.assertEqual(cases.chosen(["keys/100B/p100"]), [cases.PARTITIONS[1]])
        self.assertEqual(cases.chosen(["latency", "pinned/*"]), [*cases.PINNED, *cases.LATENCY])
        self.assertEqual(cases.chosen(["link"]), [case for case in cases.ALL if case.round_trip])
        self.assertEqual(cases.chosen(["cores", "memory", "topics"]), cases.SCALING)
        self.assertCountEqual(cases.chosen(["contested"]), cases.GROUPS["contested"])
        self.assertRaises(SystemExit, cases.chosen, ["no-such-case"])
        self.assertLessEqual(set(cases.REASONS), {case.name for case in cases.ALL})


class Everyday(WithResults):
    def verdicts(self, case, field, ours):
        """Replaces Klamm's figure, and returns the verdicts on it."""
        self.reopen()
        self.results.add(case, OURS, {field: ours})
        comparisons = [goal for goal in goals.everyday(self.results) if (goal.case, goal.field) == (case, field)]
        return [goals.judge(self.results, goal)[1] for goal in comparisons]

    def test_requests_are_compared_with_javas_alone(self):
        case = cases.RATES[0]
        self.results.add(case, FRANZ, {"requests": 10})
        self.assertEqual(self.verdicts(case, "requests", 114), [""])
        self.results.add(case, JAVA, {"requests": 100})
        self.assertEqual([self.verdicts(case, "requests", ours) for ours in (114, 116)], [[MET], [MISSED]])

    def test_cpu_must_be_a_share_of_librdkafkas_and_no_more_than_the_cheapest_peers(self):
        for case, limit in ((cases.RATES[1], 172), (cases.NO_LINGER[0], 229)):
            for peer, cpu in ((LIBRDKAFKA, 300), (FRANZ, 100), (JAVA, 500)):
                self.results.add(case, peer, {"cpu_us": cpu})
            verdicts = [self.verdicts(case, "cpu_us", ours) for ours in (114, limit, limit + 2)]
            self.assertEqual(verdicts, [[MET, MET], [MET, MISSED], [MISSED, MISSED]])

    def test_many_partitions_are_compared_with_our_own_cost_at_the_same_rate(self):
        self.results.add(cases.RATES[1], OURS, {"cpu_us": 1000})
        self.results.add(cases.RATES[2], OURS, {"cpu_us": 100})
        [case] = cases.chosen(["everyday/10000/p10000"])
        self.assertEqual([self.verdicts(case, "cpu_us", ours) for ours in (172, 173)], [[MET], [MISSED]])

    def test_the_median_is_compared_with_the_fastest_peers(self):
        case = cases.NO_LINGER[1]
        self.results.add(case, LIBRDKAFKA, {"p50_us": 900})
        self.results.add(case, JAVA, {"p50_us": 100})
        self.assertEqual([self.verdicts(case, "p50_us", ours) for ours in (114, 116)], [[MET], [MISSED]])

    def test_strings_must_be_read_at_twice_librdkafkas_rate(self):
        self.results.add(cases.STRINGS, LIBRDKAFKA, {"rate": 100})
        self.assertEqual([self.verdicts(cases.STRINGS, "rate", ours) for ours in (175, 173)], [[MET], [MISSED]])

    def test_the_broker_must_be_within_its_limit(self):
        for ours, verdict in [(11, MET), (12, MISSED)]:
            self.results = Results()
            self.results.begin(RUN)
            self.results.add(cases.START, cases.BROKER, {"start_ms": ours})
            self.assertEqual(goals.light_broker(self.results, "start_ms"), verdict, ours)

    def test_a_goal_without_figures_is_not_shown_as_met(self):
        self.results.add(cases.RATES[1], OURS, {"requests": 1, "cpu_us": 1, "p50_us": 1})
        rows = report.everyday_goal_table(self.results).splitlines()[2:]
        self.assertEqual({row.split("|")[-2].strip() for row in rows}, {"not measured"})

    def test_the_warm_up_reaches_nearly_all_partitions(self):
        options = everyday.options(cases.MANY_PARTITIONS[-1], clients.Client(), 0.1)
        self.assertGreaterEqual(options["warmup"], 4 * 10_000)

    def test_only_the_requests_after_the_warm_up_are_counted(self):
        cluster = mock.Mock(produce_requests=mock.Mock(side_effect=[500, 530]))
        program = "echo a log line; echo warm; read go; echo '{\"records\": 60}'; exit $0"
        self.assertEqual(everyday.run(["sh", "-c", program, 0], cluster), ({"records": 60}, 30))
        self.assertRaisesRegex(RuntimeError, "exit code 3", everyday.run, ["sh", "-c", program, 3], mock.Mock())


class Scaling(WithResults):
    def verdict(self, case: cases.Case, **ours: float) -> str:
        """Replaces Klamm's figures, and returns the verdict on them."""
        self.reopen()
        self.results.add(case, OURS, ours)
        [goal] = (goal for goal in goals.scaling(self.results) if goal.case == case)
        return goals.judge(self.results, goal)[1]

    def test_four_workers_must_match_librdkafkas_busiest_thread_and_eight_must_halve_it(self) -> None:
        self.results.add(cases.ZSTD, LIBRDKAFKA, {"busiest_ns": 3000})
        self.results.add(cases.ZSTD, cases.LIBRDKAFKA_DEFAULTS, {"busiest_ns": 2000})
        for case, limit in zip(cases.WORKERS, (2300, 1150)):
            self.assertEqual([self.verdict(case, busiest_ns=limit + more) for more in (-5, 5)], [MET, MISSED])

    def test_memory_must_be_below_librdkafkas_at_the_same_rate(self) -> None:
        case = cases.MEMORY[0]
        self.results.add(case, LIBRDKAFKA, {"memory_mb": 30, "rate": case.pace})
        self.results.add(case, FRANZ, {"memory_mb": 10, "rate": case.pace})
        self.assertEqual([self.verdict(case, memory_mb=ours, rate=case.pace) for ours in (29, 31)], [MET, MISSED])
        self.assertEqual(self.verdict(case, memory_mb=29, rate=case.pace / 2), goals.NOT_AT_PACE)

    def test_ten_times_the_topics_may_cost_ten_times_the_cpu(self) -> None:
        self.results.add(cases.TOPICS[0], OURS, {"cpu_ms": 10})
        self.assertEqual([self.verdict(cases.TOPICS[1], cpu_ms=ours) for ours in (114, 116)], [MET, MISSED])
        self.assertIn("| 116 ms | 300 topics: 10.0 ms | 11.60× |", report.scaling_goal_table(self.results))

    def test_the_ceiling_is_computed_from_the_busiest_thread(self) -> None:
        used = [["worker", 10_000], ["idle", 5], ["worker", 20_000], ["application", 5000]]
        figures = threads.client_figures({"threads": used, "records": 10, "cpu_ns": 3500})
        self.results.add(cases.ZSTD, OURS, figures | {"rate": 1, "cpu_ns": 3500})
        self.results.add(cases.ZSTD, FRANZ, {"rate": 1, "cpu_ns": 4000})
        table = report.thread_table(self.results)
        self.assertIn("| 3,500 ns | 2,000 ns | 500 MB/s | worker 2,000, worker #2 1,000, application 500 |", table)
        self.assertIn("| 4,000 ns |  |  |  |", table)

    def test_a_sample_is_repeated_while_the_broker_compiles_but_not_for_ever(self) -> None:
        for shares, expected in (([30, 4, 1], 4), ([50, 40, 30, 20, 10, 1], 10)):
            take = mock.Mock(side_effect=[{"compiling_percent": share} for share in shares])
            self.assertEqual(runner.without_compiling(take), {"compiling_percent": expected})


class Rounds(WithResults):
    """Runs four rounds with a fake runner, whose samples take a minute each."""

    def run_rounds(self, sample, minutes=100):
        self.runner = mock.Mock(sample=mock.Mock(side_effect=sample))
        rounds = bench.Rounds(self.runner, self.results, argparse.Namespace(rounds=4, minutes=minutes, seconds=1))
        rounds.elapsed = lambda: 60 * self.runner.sample.call_count
        with mock.patch.object(sys, "stderr", io.StringIO()):
            rounds.run({FIRST: [OURS, JAVA], SECOND: [OURS]})
        self.reopen()
        cells = [(FIRST, OURS), (FIRST, JAVA), (SECOND, OURS)]
        return [len(self.results.figures(*cell, "rate")) for cell in cells], rounds.errors

    def test_a_failing_cell_gets_a_new_broker_and_is_given_up_without_losing_the_others(self):
        def sample(case, subject):
            if (case, subject) == (FIRST, OURS):
                self.runner.recover.side_effect = OSError("stuck")
                signal.raise_signal(signal.SIGALRM)  # as if it hung
            return {"rate": 1}

        counts, errors = self.run_rounds(sample)
        self.assertEqual(counts, [0, 2, 4])
        self.assertEqual(self.runner.recover.call_count, bench.MAX_FAILURES)
        self.assertIn("not finished", errors[0])

    def test_the_peers_of_a_transfer_are_measured_once(self) -> None:
        case, fake = cases.TRANSFERS[0], mock.Mock(sample=mock.Mock(return_value={"rate": 1}))
        with mock.patch.object(sys, "stderr"):
            bench.Rounds(fake, self.results, argparse.Namespace(rounds=3, minutes=9, seconds=1)).run(
                {case: case.subjects}
            )
        self.assertEqual([len(self.results.figures(case, subject, "rate")) for subject in case.subjects], [3, 1, 1])

    def test_the_time_limit_ends_the_run_between_cases(self):
        self.assertEqual(self.run_rounds(lambda *_: {"rate": 1}, minutes=3.5), ([2, 1, 1], []))

    def test_running_out_of_time_in_the_first_round_is_an_error(self):
        counts, errors = self.run_rounds(lambda *_: {"rate": 1}, minutes=0.5)
        self.assertEqual((counts, len(errors)), ([1, 1, 0], 1))

    def test_a_signal_ends_the_run_and_keeps_the_samples(self):
        with self.assertRaises(SystemExit):
            self.run_rounds([{"rate": 1}, SystemExit(130)])
        self.reopen()
        self.assertEqual(self.results.figures(FIRST, OURS, "rate"), [1])


class IncidentChecker(unittest.TestCase):
    # Six records on two partitions, each seen a second after it was due.
    RECORDS = [checker.Record(n, n, n % 2, n // 2, n + 1) for n in range(6)]
    GAP, REPEAT, SWAP = RECORDS[1:], RECORDS + RECORDS[-1:], RECORDS[2:] + RECORDS[:2]

    def harm(self, **changes):
        lists = dict.fromkeys(("acknowledged", "read", "copied", "stored", "stored_copies"), self.RECORDS)
        return checker.harm(checker.History(**{"sent": 6, "failed": set(), **lists, **changes}))

    def test_finds_each_kind_of_harm(self):
        moved = [self.RECORDS[0]._replace(offset=9), *self.GAP]
        for changes, expected in (
            ({"stored": self.GAP}, {"lost": 1}),
            ({"acknowledged": moved}, {"lost": 1}),
            ({"acknowledged": self.GAP}, {"without a result": 1}),
            ({"acknowledged": self.GAP, "failed": {0}}, {"not sent": 1}),
            ({"stored": self.REPEAT}, {"stored twice": 1}),
            ({"stored": self.SWAP}, {"stored out of order": 2}),
            ({"read": self.GAP}, {"skipped": 1}),
            ({"read": []}, {"skipped": 6}),
            ({"read": self.REPEAT}, {"read twice": 1}),
            ({"read": self.SWAP}, {"read out of order": 2}),
            ({"stored_copies": self.GAP}, {"not copied": 1}),
            ({"stored_copies": self.REPEAT}, {"copied twice": 1}),
            ({"stored_copies": self.SWAP}, {"copied out of order": 2}),
            ({"restarts": 2}, {"restarts": 2}),
            ({"is_stuck": True}, {"stuck": True}),
        ):
            with self.subTest(expected=expected):
                self.assertEqual(self.harm(**changes), expected)

    def test_a_client_does_not_look_fast_because_its_late_records_never_arrive(self):
        def result(seconds, harm):
            return Result(harm, dict.fromkeys(("read", "copied"), checker.Age(seconds, seconds)), errors=0)

        ours, hung, impatient = result(30, {}), result(2, {"not copied": 8}), result(2, {"not sent": 3})
        self.assertEqual(page.cell(hung, ours), "**2.0** / never; *8 not copied*")
        self.assertEqual(page.cell(impatient, ours), "2.0 / 2.0; *3 not sent*")

    def test_only_repeats_are_excused_and_only_by_java_or_the_incident(self):
        ours = {"read twice": 5, "lost": 1}
        self.assertEqual(checker.avoidable(ours, {"lost": 1}, may_repeat=False), ours)
        self.assertEqual(checker.avoidable(ours, {"read twice": 1}, may_repeat=False), {"lost": 1})
        self.assertEqual(checker.avoidable(ours, {}, may_repeat=True), {"lost": 1})

    def test_the_age_counts_first_sightings_since_the_incident_began(self):
        before, late, again = (self.RECORDS[n]._replace(time=time) for n, time in ((0, 2.5), (5, 7), (4, 60)))
        self.assertEqual(checker.age([before, *self.RECORDS[1:5], late, again], begin=3), (1, 2))


if __name__ == "__main__":
    unittest.main(verbosity=2)
