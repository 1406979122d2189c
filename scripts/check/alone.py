#!/usr/bin/env python3
"""Checks that each source of a unity build also compiles alone.

    alone.py BUILD    a configured build folder; JOBS limits the parallel runs

In a unit, a source sees the includes, macros and static names of the sources before it, so a missing include shows only
when the units change. This compiles each source with the flags of its unit, but generates no code.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# Some compilers only warn about these, unless the build has -Werror.
ERRORS = ["-Werror=implicit-function-declaration", "-Werror=undef"]


def commands_of(build: Path) -> dict[str, list[str]]:
    """Returns a command for each source that a unit of src/ includes."""
    commands: dict[str, list[str]] = {}
    for entry in json.loads((build / "compile_commands.json").read_text("utf-8")):
        unit = Path(entry["file"])
        if unit.parent.name == "Unity" and unit.resolve().is_relative_to(build / "src"):
            words = shlex.split(entry["command"])
            flags = words[:words.index("-o")]  # the output and the input come last
            for source in re.findall(r'^#include "(.*)"', unit.read_text("utf-8"), re.M):
                commands.setdefault(source, [*flags, *ERRORS, "-fsyntax-only", source])
    return commands


def compiles(command: list[str]) -> bool:
    """Runs a command, and prints its diagnostics in one piece."""
    result = subprocess.run(command, stderr=subprocess.PIPE, text=True, check=False)
    sys.stderr.write(result.stderr)
    return result.returncode == 0


def main(build: Path) -> None:
    commands = commands_of(build)
    if not commands:
        sys.exit(f"{build} is no unity build")
    with ThreadPoolExecutor(int(os.environ.get("JOBS") or len(os.sched_getaffinity(0)))) as pool:
        failed = [source for source, passed in zip(commands, pool.map(compiles, commands.values())) if not passed]
    if failed:
        sys.exit("These sources do not compile alone:\n" + "\n".join(failed))
    print(f"{len(commands)} sources compile alone")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: alone.py BUILD")
    main(Path(sys.argv[1]).resolve())
