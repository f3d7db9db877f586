"""Runs the commands of the package tests."""

import subprocess

import stuck


class Failure(Exception):
    pass


def run(*words, input=None, slow_after=120, **more):
    """Runs a command that must succeed, and returns its output."""
    words = [str(word) for word in words]
    process = subprocess.Popen(
        words,
        stdin=subprocess.PIPE if input else None,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        **more,
    )
    try:
        output, _ = process.communicate(input, timeout=slow_after)
    except subprocess.TimeoutExpired:  # the machine may just be slow; otherwise this report shows the cause
        stuck.report(words, process.pid)
        output, _ = process.communicate(timeout=900)
    if process.returncode != 0:
        raise Failure(f"{' '.join(words)}\n{output}\nexit code {process.returncode}")
    return output


def expect(true, sentence):
    if not true:
        raise Failure(sentence)


def expect_hardened(binary):
    """Checks for a stack protector, fortified calls and full RELRO."""
    text = run("readelf", "--wide", "--dyn-syms", "--dynamic", "--segments", binary)
    for sign in "__stack_chk_fail", "_chk@", "GNU_RELRO", "BIND_NOW":
        expect(sign in text, f"{binary.name} is not hardened: readelf shows no {sign}")
