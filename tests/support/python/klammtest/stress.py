"""The command line that the Python runners of `./dev stress` share."""

import argparse
import concurrent.futures


def positive(text):
    if int(text) < 1:
        raise ValueError
    return int(text)


def argument_parser(name, description, runs, jobs, kafka=True, rounds=None):
    """Returns a parser with --runs, --seed, --jobs and, if Apache Kafka can stand in, --kafka.

    `runs` and `jobs` are the defaults. If one is a string, it describes the default, and the option's value is None.
    `rounds` adds --rounds with that default.
    """
    parser = argparse.ArgumentParser(
        f"./dev stress {name}", description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    for flag, default, text in (("--runs", runs, "number of runs"), ("--jobs", jobs, "runs at a time")):
        value = None if isinstance(default, str) else default
        parser.add_argument(flag, type=positive, default=value, metavar="N", help=f"{text} ({default})")
    parser.add_argument("--seed", type=int, default=1, metavar="S", help="seed of the first run (1)")
    if rounds:
        parser.add_argument("--rounds", type=positive, default=rounds, metavar="N", help=f"rounds in a run ({rounds})")
    if kafka:
        parser.add_argument("--kafka", action="store_true", help="run Apache Kafka instead of klamm-broker")
    return parser


def run_all(function, runs, jobs):
    """Calls `function` for each run, `jobs` at a time. Returns the results in order."""
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        return list(pool.map(function, runs))


def seeds(options):
    return range(options.seed, options.seed + options.runs)


def run_seeds(name, options, passes):
    """Calls `passes` for each seed, and prints how to repeat those that fail. Returns the exit code."""

    def run(seed):
        if not (passed := passes(seed)):
            print(repeat_hint(name, seed, getattr(options, "kafka", False), "--rounds", options.rounds), flush=True)
        return passed

    passed = sum(run_all(run, seeds(options), options.jobs))
    print(f"{name}: {passed} of {options.runs} runs passed")
    return int(passed < options.runs)


def repeat_hint(name, seed, kafka, *options):
    """Returns a line with the command that repeats one run."""
    words = [name, "--runs", 1, "--seed", seed, *["--kafka"] * kafka, *options]
    return f"to repeat it: ./dev stress {' '.join(map(str, words))}"
