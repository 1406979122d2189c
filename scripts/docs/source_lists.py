"""Reads the lists of the sources, such as hazards.def, together with the comments that document their rows.

A row is a macro call at the start of a line. The comment directly above it is its text, in Markdown:

    /* ---- Processes ---- */

    /* Value: 256 ids
     * At the limit: The [quarantine](docs/runbook.md#meshidquarantined) that ends first is lifted. */
    LIMIT(QUARANTINE, "quarantine")

- A title between dashes names the section of the page for the rows that follow. In a list whose order is fixed, each
  comment begins with its section instead, as in "[Processes] The text".
- A line that begins with one of LABELS starts a further part of the text.
- Links are relative to the root of the repository.
"""

import re
from dataclasses import dataclass
from pathlib import Path

LABELS = ("Value", "At the limit", "Mark")
STRING = r'"(?:[^"\\\n]|\\.)*"'
COMMENT = r"/\*(?:[^*]|\*(?!/))*\*/"


class ListError(Exception):
    """A fault of a list or a page. Its text names the place and the remedy."""


@dataclass
class Row:
    path: str
    line: int
    arguments: list[str]  # as C source; see Sources.string
    section: str
    parts: dict[str, str]  # by label; the text before any label has the key ""
    remark: str  # the comment that follows the row on its line

    def error(self, text: str) -> ListError:
        return ListError(f"{self.path}:{self.line}: {text}")

    def text(self, label: str = "") -> str:
        """Returns a part of the comment, which must exist."""
        if not self.parts.get(label):
            raise self.error("the row needs a comment above it" + (f' with a line "{label}: …"' if label else ""))
        return self.parts[label]


def split_arguments(code: str, start: int) -> tuple[list[str], int]:
    """Returns the arguments of the call whose parenthesis opens before `start`, and the offset after its end."""
    arguments, depth = [], 0
    for token in re.compile(rf"{STRING}|'(?:[^'\\]|\\.)'|{COMMENT}|[(){{}},]").finditer(code, start):
        if depth == 0 and token[0] in ",)}":
            arguments.append(code[start:token.start()].strip())
            start = token.end()
            if token[0] != ",":
                break
        else:
            depth += (token[0] in "({") - (token[0] in ")}")
    return arguments, start


def split_comment(comment: str) -> dict[str, str]:
    """Returns the parts of a comment by their labels, each on one line."""
    text = re.sub(r"^ *\* ?", "", comment[2:-2].strip(), flags=re.M)
    pieces = re.split(rf"^({'|'.join(LABELS)}): ", text, flags=re.M)
    return {label: " ".join(part.split()) for label, part in zip(["", *pieces[1::2]], pieces[::2])}


class Sources:
    """The files below one root. Paths are relative to it."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.constants: dict[str, str] = {}
        self.read_constants("src/base/util/phrases.h")

    def read(self, path: str) -> str:
        return (self.root / path).read_text("utf-8")

    def find(self, pattern: str) -> list[str]:
        return sorted(str(path.relative_to(self.root)) for path in self.root.glob(pattern))

    def read_constants(self, path: str) -> None:
        """Learns the macros of a header that stand for strings."""
        for name, value in re.findall(r"^#define (\w+) (.*)", self.read(path), re.M):
            if (text := self.string(value)) is not None:
                self.constants[name] = text

    def string(self, code: str) -> str | None:
        """Returns the value of adjacent string literals and known constants, or None for any other code."""
        text = ""
        for token in re.findall(rf"{STRING}|\w+|\S", code):
            if token.startswith('"'):
                text += re.sub(r"\\(.)", r"\1", token[1:-1])
            elif token in self.constants:
                text += self.constants[token]
            else:
                return None
        return text or None

    def text_of(self, row: Row, index: int) -> str:
        """Returns an argument that must be a string."""
        text = self.string(row.arguments[index]) if index < len(row.arguments) else None
        if text is None:
            raise row.error(f"argument {index + 1} must be a string")
        return text

    def rows(self, path: str, macro: str) -> list[Row]:
        """Returns the calls of a macro in a file. A file without any is an error, so that no table goes empty."""
        code = re.sub(r" *\\$", "", self.read(path), flags=re.M)
        rows, section, comment, comment_end = [], "", "", 0
        for found in re.finditer(rf"^ *(?:({COMMENT})|{macro}\()", code, re.M):
            if title := re.fullmatch(r"/\* -{4} (.*) -{4} \*/", found[1] or ""):
                section = title[1]
            elif found[1]:
                comment, comment_end = found[1], found.end()
            else:
                text = comment if code[comment_end:found.start()] == "\n" else ""
                own = re.match(r"/\* \[([^]]+)\]\s", text)
                parts = split_comment("/* " + text[own.end():] if own else text)
                arguments, end = split_arguments(code, found.end())
                rows.append(Row(path, code.count("\n", 0, found.start()) + 1, arguments, own[1] if own else section,
                                parts, code[end:].partition("\n")[0].strip()))
        if not rows:
            raise ListError(f"{path}: there is no row {macro}(…)")
        return rows
