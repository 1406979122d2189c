#!/usr/bin/env python3
"""Counts the instructions of typed operations with callgrind, and prints each count beside its target.

The counts depend little on the machine's load. A wrong result or a failed program ends the run with exit code 1, and
with --gate so does a missed target. bench/README.md explains each row."""

import argparse
import dataclasses
import fnmatch
import functools
import itertools
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

LIMIT_S = 300
SKIPPED = 77
# With this, glibc returns the pages of every large allocation. Otherwise that depends on the history of the heap.
UNMAPPING = ["env", "MALLOC_MMAP_THRESHOLD_=32768"]


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    workload: str
    size: int = 0
    most: float | None = None  # the target
    gate: tuple[float, str] | None = None  # at most that many times another row, with any compiler
    rounds: int = 20
    faults: bool = False  # counts page faults, without callgrind
    program: str = "counts_c"
    node: str = ""  # "loaded": reloadable, with the program's module file; "checked": also with the checks of mesh dev


C_ROWS = [
    Row("cast", "cast", most=300, rounds=4),
    Row("call_integer", "integer", 1000, 650),
    Row("call_timestamp", "integer", 1_800_000_000_000, 700, (1.2, "call_integer")),
    Row("call_negative", "integer", -1000, 700, (1.2, "call_integer")),
    Row("call_double", "double", most=700),
    Row("call_structs", "structs", most=1000, gate=(2, "call_integer")),
    Row("call_128_doubles", "block", most=2000),
    Row("const_10", "const", 10),
    Row("const_5000", "const", 5000, gate=(1.2, "const_10")),
    *(Row(f"const_unproven_{lines}", "unproven", lines, rounds=4) for lines in (10, 5000)),
    Row("append_5000", "append", 5000, 20_000),
    Row("struct_term", "term", most=400),
    Row("struct_json", "json", most=1200),
    Row("handler_term", "convert_in_handler", 0, 400),
    Row("handler_json", "convert_in_handler", 1, 1200),
    Row("handler_from_json", "convert_in_handler", 2, 1200),
    Row("remote_call", "remote", 500, 2300, rounds=2),
    Row("durable_const_10", "durable_const", 10),
    Row("durable_const_5000", "durable_const", 5000, gate=(1.2, "durable_const_10")),
    *(Row(f"durable_unproven_{lines}", "durable_unproven", lines, rounds=4) for lines in (10, 5000)),
    Row("durable_16b", "durable", 500, 6000, rounds=2),
    Row("durable_16b_lone", "durable", 1),
    Row("durable_100kb", "durable_bytes", 100_000, 800_000),
    Row("durable_100kb_list", "durable_list", 2500, 3_000_000),
    *(Row(f"echo_faults_{kb}kb", "echo", kb * 1000, 0, rounds=8, faults=True) for kb in (60, 200, 1000)),
]
IN_CPP = {"cast", "integer", "double", "structs", "block", "const", "append", "term", "json", "durable_list"}


def in_cpp(row: Row) -> Row:
    gate = row.gate and (row.gate[0], "cpp_" + row.gate[1])
    return dataclasses.replace(row, name="cpp_" + row.name, gate=gate, program="counts_cpp")


def in_module(row: Row, node: str) -> Row:
    gate = (1.15, row.name) if node == "loaded" else None
    return dataclasses.replace(row, name=f"{node}_{row.name}", most=None, gate=gate, node=node)


LINKED = [*C_ROWS, *(in_cpp(row) for row in C_ROWS if row.workload in IN_CPP)]
IN_MODULE = [in_module(row, node) for node in ("loaded", "checked") for row in LINKED
             if row.name.removeprefix("cpp_") in ("cast", "call_integer", "call_structs")]
# The last two lists are in the order of bench/width/width.h.
SENDERS = ["c.task", "c.thread", "cpp.task", "cpp.thread"]
INTERFACES = ["call_id", "call_pid", "call_name", "cast_id", "cast_pid", "cast_name", "send", "timer", "topic"]
PAYLOADS = ["integer", "struct", "1kb", "100kb"]
WIDTH = [Row(".".join([sender, *names]), sender, size, rounds=8, program="counts_interfaces")
         for sender in SENDERS for size, names in enumerate(itertools.product(INTERFACES, PAYLOADS))]
TIMER_CHAIN = Row("timer_chain", "chains", 20, rounds=2, program="counts_interfaces")
ROWS = {row.name: row for row in [*LINKED, *IN_MODULE, TIMER_CHAIN, *WIDTH]}


@functools.cache
def count(row: Row, programs: Path, keep: Path | None) -> int:
    """Returns the row's count for one operation."""
    with tempfile.TemporaryDirectory() as scratch:
        profile = (keep or Path(scratch)) / f"{row.name}.callgrind"
        tool = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={profile}",
                *(["--dump-instr=yes"] if keep else [])]
        program = [str(programs / row.program), row.workload, str(row.size), str(row.rounds)]
        if row.node:
            program += [program[0] + ".so", *(["checked"] if row.node == "checked" else [])]
        line = UNMAPPING + program if row.faults else tool + program
        try:
            done = subprocess.run(line, cwd=scratch, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                  timeout=LIMIT_S)
        except (OSError, subprocess.TimeoutExpired) as error:
            sys.exit(f"{row.name}: {error}")
        printed = re.fullmatch(r"(\d+) (\d+)\n", done.stdout)
        if done.returncode != 0 or printed is None:
            sys.exit(f"{row.name}: no result, and exit code {done.returncode}\n{done.stdout}{done.stderr}")
        total = printed[2] if row.faults else profile.read_text().rpartition("\ntotals:")[2]
        return int(total) // int(printed[1])


def report(row: Row, options: argparse.Namespace) -> bool:
    """Prints a row, and returns whether it meets its targets."""
    value = count(row, options.programs, options.keep)
    verdicts = []
    if row.most is not None and (row.faults or not options.gate):
        verdicts.append((f"at most {row.most:,}", value <= row.most))
    if row.gate is not None:
        factor, other = row.gate
        ratio = value / count(ROWS[other], options.programs, options.keep)
        verdicts.append((f"{ratio:,.2f} times {other}, at most {factor}", ratio <= factor))
    targets = "; ".join(f"{text}: {'met' if met else 'NOT MET'}" for text, met in verdicts)
    print(f"{row.name:30}{value:>11,}   {targets}".rstrip(), flush=True)
    return all(met for _, met in verdicts)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog="rows: " + " ".join(ROWS))
    parser.add_argument("--programs", type=lambda text: Path(text).resolve(), required=True,
                        help="the folder of counts_c and counts_cpp")
    parser.add_argument("--only", type=lambda text: text.split(","), metavar="ROW,...",
                        default=[row.name for row in ROWS.values() if row not in WIDTH],
                        help="these rows only; * stands for any text")
    parser.add_argument("--keep", type=lambda text: Path(text).resolve(), metavar="FOLDER",
                        help="keep ROW.callgrind there, for callgrind_annotate")
    parser.add_argument("--gate", action="store_true", help="only the ratios and page faults, which must be met")
    for passed_on in ("--suite", "--out"):  # by scripts/benchmark.sh
        parser.add_argument(passed_on, help=argparse.SUPPRESS)
    options = parser.parse_args()
    unknown = [pattern for pattern in options.only if not fnmatch.filter(ROWS, pattern)]
    if unknown:
        parser.error("unknown row: " + ", ".join(unknown))
    return options


def main() -> None:
    options = parse_options()
    if shutil.which("valgrind") is None:
        print("skipped: valgrind is not installed")
        sys.exit(SKIPPED)
    if options.keep is not None:
        options.keep.mkdir(parents=True, exist_ok=True)
    rows = [row for row in ROWS.values() if any(fnmatch.fnmatch(row.name, pattern) for pattern in options.only)]
    met = [report(row, options) for row in rows if row.gate or row.faults or not options.gate]
    sys.exit(1 if options.gate and not all(met) else 0)


if __name__ == "__main__":
    main()
