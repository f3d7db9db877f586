"""Checks the compilers and runtimes of the peers. ./dev does not install them, because Debian's are too old."""

import re
import shutil
import subprocess
import sys
from typing import NamedTuple


class Tool(NamedTuple):
    name: str
    minimum: str
    version_command: str


JAVA = Tool("Java", "25", "javac --version")
MAVEN = Tool("Maven", "3.10", "mvn --version")
GO = Tool("Go", "1.27", "go version")
NODE = Tool("Node.js", "26", "node --version")


def numbers(version: str) -> list[int]:
    return [int(number) for number in version.split(".")]


def problem_with(tool: Tool) -> str | None:
    """Returns why the tool in PATH cannot be used, or None if it can."""
    command = tool.version_command.split()
    if not shutil.which(command[0]):
        return f"{command[0]} is not in PATH"
    output = subprocess.run(command, capture_output=True, text=True).stdout
    if not (version := re.search(r"\d++(?!m)(\.\d+)*", output)):  # Maven can print a color code, such as ESC[1m
        return f"'{tool.version_command}' prints no version"
    return f"PATH has {version[0]}" if numbers(version[0]) < numbers(tool.minimum) else None


def require(*tools: Tool) -> None:
    """Exits with one message that names each tool that is absent or too old."""
    lacking = [f"{tool.name} {tool.minimum} or later ({problem})" for tool in tools if (problem := problem_with(tool))]
    if lacking:
        sys.exit(f"peers: install {', '.join(lacking)}, then try again")
