"""The guides whose blocks are marked to be run. The manual's own runner follows each from its start to its end."""
import re
from functools import partial

from hosts import Shell
from machines import until
from manual import FENCED, Block, Manual
from setups.setup import DEV_IS_READY, Setup
from survey import survey
from world import World

PLAYED = re.compile(r"run|background|session|until|file: .*")


def with_checkpoints(guide: str) -> str:
    """Holds the guide before it kills a node, and at its end. Drops the code that other tests compile."""
    def edit(fence: re.Match[str]) -> str:
        if fence["language"] in ("c", "cpp") and not PLAYED.fullmatch(fence["mark"] or ""):
            return "```other\n```\n" + "\n" * (fence[0].count("\n") - 2)  # lines keep their numbers
        return re.sub(r"^kill ", "checkpoint; kill ", fence[0], flags=re.M)

    return FENCED.sub(edit, guide) + "\n<!-- run -->\n```sh\ncheckpoint\n```\n"


def database_blocks(manual: Manual, document: str) -> list[Block]:
    return [block for block in manual.blocks(document) if not block.mark and "sudo -u postgres" in block.text]


def play(document: str, starts: list[Block], world: World) -> None:
    host, guide = world.host(), with_checkpoints(world.manual.read(document))
    for block in database_blocks(world.manual, document):
        host.administer(f"apt-get install postgresql\n{block.text}")
    host.write("/opt/guide.md", guide)
    # The runner's own files are no part of the set-up.
    host.run("mkdir -m 700 /tmp/runner")
    job = host.start("exec /opt/tree/scripts/docs/snippets.sh /opt/guide.md /tmp/runner/blocks",
                     Shell(variables={"MESH": "/opt/tree", "MESH_BUILD": "/opt/build"}))
    checkpoint = host.path("/run/checkpoint/reached")

    def output(block: Block) -> str:
        return "".join(file.read_text() for file in host.path("/tmp/runner/blocks").glob(f"line{block.line}.std*"))

    def reached() -> bool:
        job.check()
        settled = all(DEV_IS_READY in output(block) for block in starts if "mesh dev" in block.text)
        return settled and checkpoint.exists()

    stores = any(re.search(r"--store \S+\.db|mesh dev", block.text) for block in starts)
    for index in range(len(re.findall(r"^checkpoint\b", guide, re.M))):
        until(f"{document} reaches a checkpoint", reached, patience_s=600)
        survey(world, ports=len(starts) if index == 0 else 0, store=stores)
        with checkpoint.open("w") as release:
            checkpoint.unlink()
            release.write("\n")
    job.finish()


def setups(manual: Manual) -> list[Setup]:
    found = []
    for document in manual.files(["README.md", "docs/*.md", "docs/reference/*.md"]):
        starts = [block for block in manual.starts() if block.document == document and PLAYED.fullmatch(block.mark)]
        needs = ["iex"] * any("iex " in block.text for block in starts)
        needs += ["pg_createcluster"] * bool(database_blocks(manual, document))
        if starts:
            found.append(Setup(document, partial(play, document, starts), starts, " ".join(needs)))
    return found
