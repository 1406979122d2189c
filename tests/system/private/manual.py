"""Reads the documents: their blocks, the commands that start a node, and the secrets that they print."""
import re
from dataclasses import dataclass
from functools import cache
from pathlib import Path

DOCUMENTS = ["README.md", "docs/*.md", "docs/reference/*.md", "docs/man/*.mdoc", "examples/README.md", "examples/*/*.c",
             "examples/*/*.cpp", "src/cli/templates/*.md", "deploy/*/*"]
OTHER_SOURCES_OF_SECRETS = ["Makefile", "examples/*.yml", "src/cli/templates/*", "scripts/demo/*", "tests/chaos/*.c"]
MESH_START = r"mesh (?:run|dev|shell|dashboard)\b"
START = re.compile(rf"\b(?:{MESH_START}|(?:iex|elixir|erl) .*-s?name |docker (?:run|compose)|kubectl apply|"
                   r"systemctl (?:enable|start)|make (?:dev|demo|run)\b|mesh_cluster_join\(|mesh_gateway_start\()")
FENCED = re.compile(r"^(?:<!-- (?P<mark>.*) -->\n)?```(?P<language>\w*).*\n(?P<text>(?:.*\n)*?)```\n", re.M)
# A command outside a fence is indented, perhaps in a comment, or displayed by mdoc. In a sentence it opens a port.
DISPLAYED = re.compile(r"^(?:(?: \*|//|#) {3,}| {4})(?P<text>\w(?:.*\\\n)*.*)|"
                       r"`(?P<inline>mesh \w+ [^`]*--(?:s?name|http|public|listen) [^`]*)`", re.M)
DISPLAYED_BY_MDOC = re.compile(r"^(?:\.Dl |\$ | *|.*&& )(?P<text>(?:\w+=\S+ )?mesh (?:.*\\e\n)*.*)", re.M)


@dataclass(frozen=True)
class Block:
    document: str
    line: int
    text: str
    mark: str = ""  # the comment before a fence
    language: str = "sh"

    def __str__(self) -> str:
        return f"{self.document}:{self.line}"


class Manual:
    def __init__(self, tree: Path) -> None:
        self.tree = tree

    def files(self, patterns: list[str]) -> list[str]:
        return sorted(str(file.relative_to(self.tree)) for pattern in patterns for file in self.tree.glob(pattern)
                      if file.is_file())

    def read(self, document: str) -> str:
        return (self.tree / document).read_text()

    def blocks(self, document: str) -> list[Block]:
        return blocks_of(document, self.read(document))

    def block(self, document: str, pattern: str) -> Block:
        """Returns the first block whose mark or text has the pattern."""
        for block in self.blocks(document):
            if re.search(pattern, f"{block.mark}\n{block.text}", re.M):
                return block
        raise LookupError(f"{document} has no block with {pattern}")

    @cache
    def starts(self) -> list[Block]:
        """Returns every block that starts a node."""
        return [block for document in self.files(DOCUMENTS) for block in self.blocks(document)
                if block.language != "text" and START.search(block.text)]

    @cache
    def printed(self, pattern: str) -> list[str]:
        texts = map(self.read, self.files(DOCUMENTS + OTHER_SOURCES_OF_SECRETS))
        return sorted({found for text in texts for found in re.findall(pattern, text, re.M)})

    def cookies(self) -> list[str]:
        """Returns the cookies that anybody can look up, and one that anybody would guess."""
        named = r"""(?:-(?:set)?cookie[ =]|^ *cookie: |COOKIE=|cookie(?:\[\])? = (?="))["']?([a-z0-9][\w-]*)"""
        return sorted({"secret", *self.printed(named)})

    def tokens(self) -> list[str]:
        return sorted({"secret", *self.printed(r"""Bearer ([\w.-]+)["']""")})


def blocks_of(document: str, text: str) -> list[Block]:
    def line(offset: int) -> int:
        return text.count("\n", 0, offset) + 1

    fences = list(FENCED.finditer(text))
    blocks = [Block(document, line(fence.start("text")), fence["text"], fence["mark"] or "", fence["language"])
              for fence in fences]
    for found in (DISPLAYED_BY_MDOC if document.endswith(".mdoc") else DISPLAYED).finditer(text):
        if not any(fence.start() <= found.start() < fence.end() for fence in fences):
            command = re.sub(r"\\e?\n(?: \*|//|#)? *", "", found["text"] or found["inline"])
            blocks.append(Block(document, line(found.start()), command))
    return sorted(blocks, key=lambda block: block.line)
