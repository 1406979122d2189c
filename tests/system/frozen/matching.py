"""Compares JSON with an expectation, in which a Rule stands for a value that differs between runs."""

import base64
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any


class Mismatch(AssertionError):
    """This build has read another value than the one that was stored."""


@dataclass(frozen=True)
class Rule:
    name: str
    holds: Callable[[Any], bool]

    def __repr__(self) -> str:
        return f"<{self.name}>"


def matches(found: Any, wanted: Any) -> bool:
    """Unlike ==, it tells 1 from 1.0 and from true."""
    if isinstance(wanted, Rule):
        return wanted.holds(found)
    if type(found) is not type(wanted):
        return False
    if isinstance(wanted, dict):
        return found.keys() == wanted.keys() and all(matches(found[name], wanted[name]) for name in wanted)
    if isinstance(wanted, list):
        return len(found) == len(wanted) and all(map(matches, found, wanted))
    return bool(found == wanted)


def expect(what: str, found: Any, wanted: Any) -> None:
    if not matches(found, wanted):
        raise Mismatch(f"{what} is\n  {found}\ninstead of\n  {wanted}")


def expect_set(what: str, found: list[Any], wanted: list[Any]) -> None:
    """Like expect, for items in any order."""
    unexpected, missing = list(found), []
    for item in wanted:
        at = next((i for i, one in enumerate(unexpected) if matches(one, item)), None)
        if at is None:
            missing.append(item)
        else:
            del unexpected[at]
    lines = [f"  missing: {item}" for item in missing] + [f"  unexpected: {item}" for item in unexpected]
    if lines:
        raise Mismatch("\n".join([f"{what}:", *lines]))


def integer_of(value: Any) -> int:
    return int(value["$term"] if isinstance(value, dict) else value)


def bytes_of(value: Any) -> bytes:
    """Decodes a binary of an export. One with a leading colon has a second."""
    if isinstance(value, dict):
        return base64.b64decode(value["$base64"])
    return str(value).removeprefix(":").encode()


def between(low: int, high: int) -> Rule:
    return Rule(f"{low} to {high}", lambda value: low <= integer_of(value) <= high)


def binary(prefix: bytes = b"", random: int = 0, suffix: bytes = b"") -> Rule:
    """A binary with a number of arbitrary bytes between its known ends."""

    def holds(value: Any) -> bool:
        data = bytes_of(value)
        return len(data) == len(prefix) + random + len(suffix) and data.startswith(prefix) and data.endswith(suffix)

    return Rule(f"{prefix!r}, {random} bytes, {suffix!r}", holds)
