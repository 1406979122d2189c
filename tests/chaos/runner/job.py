"""A job of `make chaos`, and its result."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Job:
    """A shell command. It keeps its files in the folder $MESH_TEST_EVIDENCE, and exits with 77 to be skipped."""

    name: str
    command: str
    # The share of a core that it reserves, in percent. A job that no deadline decides reserves none: it runs at idle
    # priority, in the time that the others leave.
    load: int = 0
    needs: tuple[str, ...] = ()  # the builds that must have passed
    locks: frozenset[str] = frozenset()  # jobs with a common lock do not overlap

    def is_named(self, name: str) -> bool:
        """`store_file`, `asan` and `asan.unit` all name the job `asan.unit.store_file`."""
        return f".{name}." in f".{self.name}."


@dataclass(frozen=True)
class Result:
    name: str
    outcome: str  # passed, skipped or failed
    wall_s: float
    cpu_s: float
    folder: str  # has output.log, and the job's own files
