"""All set-ups, in groups, and the check that they cover every start of a node in the documents."""
from manual import Block, Manual
from setups import careless, commands, containers, demos, guides, projects, servers
from setups.setup import Setup

# Starts that are not run: the document, a part of the command, and the reason.
NOT_RUN = [
    ("docs/man/mesh-dashboard.mdoc", "--node game@10.0.0.5", "The example before it runs the same server."),
    ("docs/man/mesh-dev.mdoc", "--build", "The flag changes only how the module is compiled."),
]


def listed(manual: Manual, document: str, part: str) -> list[Block]:
    return [block for block in manual.starts() if block.document == document and part in block.text]


def groups(manual: Manual) -> dict[str, list[Setup]]:
    found = {
        "guides": guides.setups(manual),
        "deploy": servers.setups(manual) + containers.setups(manual) + careless.setups(),
        "projects": projects.setups(manual) + demos.setups(manual),
    }
    return found | {"commands": commands.setups(manual, accounted_for(manual, found))}


def accounted_for(manual: Manual, found: dict[str, list[Setup]]) -> list[Block]:
    return [*(block for setups in found.values() for setup in setups for block in setup.covers),
            *(block for document, part, _ in NOT_RUN for block in listed(manual, document, part))]


def gaps(manual: Manual) -> list[str]:
    known = accounted_for(manual, groups(manual))
    return [*(f"{block} starts a node in a way that is neither run nor listed in NOT_RUN"
              for block in manual.starts() if block not in known),
            *(f"{document} no longer has '{part}', which NOT_RUN lists"
              for document, part, _ in NOT_RUN if not listed(manual, document, part))]
