"""Checks in QEMU's trace that crc32c() runs ARM64's CRC-32C instructions, and not the table.

usage: check_crc_instructions.py QEMU [OPTIONS...] UNIT_BASE
"""

import os
import re
import subprocess
import sys

# This test calls only crc32c(), which chooses the implementation. QEMU logs each block of code before its first run.
command = [*sys.argv[1:], "--gtest_filter=Crc32c.MatchesTheStandardTestVectors"]
environment = {**os.environ, "QEMU_LOG": "in_asm"}
trace = subprocess.run(command, check=True, stderr=subprocess.PIPE, text=True, env=environment).stderr
instructions = sorted(set(re.findall(r"\bcrc32c[bx]\b", trace)))
print("executed:", *instructions)
if instructions != ["crc32cb", "crc32cx"] or "crc32cByTable" in trace:
    sys.exit("crc32c() does not use the processor's instructions")
