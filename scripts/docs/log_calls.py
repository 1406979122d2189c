"""Finds every message that a node can log, and its level, in the C sources.

A message must be a constant at its call. A function that logs its argument is listed in LOGGERS, so that its callers
are read instead, and its file in WRAPPERS. Any other call without a constant is an error, since its messages would be
missing from the manual.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from source_lists import COMMENT, STRING, ListError, Sources, split_arguments

# Each function that logs, with its level if its callers pass none.
LOGGERS = {
    "log_write": None,
    "log_text": None,
    "log_limited": None,
    "log_emit": None,
    "log_emit_filled": None,
    "process_log": None,
    "gateway_log": None,
    "store_log": None,
    "diagnosis_log": "warn",
    "state_report_failure": "error",
    "epmd_io_log_client": "info",
}
WRAPPERS = {
    "src/actor/runtime/hazards/diagnosis.c",
    "src/actor/runtime/hazards/hazards.c",
    "src/actor/runtime/process/process_activation.c",
    "src/actor/state/state.c",
    "src/base/util/log/log.c",
    "src/base/util/log/log.h",
    "src/net/distribution/epmd/epmd_server_io.c",
    "src/node/api/log.c",  # passes on the program's own texts
    "src/node/core/actions.c",
    "src/store/engine.h",
}
# A call in a function's body, or a row {LEVEL, "message"} of a table. Declarations begin in the first column.
CALL = re.compile(rf"^ .*?(?:\b({'|'.join(LOGGERS)})\(|\{{(?=MESH_LOG_[A-Z]+,\s*\"))", re.M)


@dataclass
class LogCall:
    path: str
    line: int
    message: str
    level: str | None  # None if a variable has it. Of a conditional expression, this is the first level.


def calls_in(sources: Sources, path: str) -> Iterator[LogCall]:
    code = re.sub(rf"({STRING}|'\\?.')|{COMMENT}", lambda m: m[1] or " " + "\n" * m[0].count("\n"), sources.read(path))
    for call in CALL.finditer(code):
        arguments, _ = split_arguments(code, call.end())
        line = code.count("\n", 0, call.end()) + 1
        message = next(filter(None, map(sources.string, arguments)), None)
        level = re.search(r"MESH_LOG_([A-Z]+)", " ".join(arguments))
        if message is not None:
            yield LogCall(path, line, message, level[1].lower() if level else LOGGERS[call[1]])
        elif path not in WRAPPERS:
            raise ListError(f"{path}:{line}: the message is no constant text; see scripts/docs/log_calls.py")


def log_calls(sources: Sources) -> list[LogCall]:
    """Returns the calls of all sources but those of `mesh dev`, which is no node."""
    paths = [path for path in sources.find("src/**/*.[ch]") if not path.startswith("src/cli/dev/")]
    return [call for path in paths for call in calls_in(sources, path)]
