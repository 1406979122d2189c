#!/usr/bin/env python3
"""Registers modules whose states have random layouts, with each compiler at several levels of optimisation. A complete
struct must be accepted, and one with an unlisted member refused, wherever docs/reference/types.md promises that.

    layouts_test.py INCLUDE LIBRARY        SEED=N plays another seed, and LONG_TESTS=1 more of everything
"""
import os
import random
import subprocess
import sys
import tempfile
from dataclasses import dataclass

SCALARS = ["bool", "bool", "char", "uint8_t", "int16_t", "int32_t", "int32_t", "float", "int64_t", "double"]

MAIN = """
static void try_module(mesh_node *node, const mesh_module *module)
{
    printf("%s %s\\n", module->name, mesh_error_name(mesh_register_module(node, module)));
}

int main(void)
{
    static mesh_node_options options;
    mesh_node *node;
    options.size = sizeof options;
    options.workers = 1;
    options.log_level = MESH_LOG_ERROR;
    if (mesh_node_start(&options, &node) != MESH_OK)
        return 1;
    TRIES
    return mesh_node_stop(node);
}
"""


@dataclass
class Member:
    name: str
    declaration: str
    row: str
    is_saved: bool = True
    bytes_at_most: int = 64


@dataclass
class Case:
    tag: str
    source: str
    is_complete: bool


def draw_member(rng: random.Random, name: str, earlier: list[tuple[str, int]], in_cpp: bool) -> Member:
    aligned = rng.choice(["alignas(8) ", "alignas(16) "]) if rng.random() < 0.15 else ""
    count = rng.choice([2, 3, 5, 9, 17, 300]) if rng.random() < 0.3 else 0
    kind, row, size, is_saved = rng.choice(SCALARS), name, 8, True
    choice = rng.random()
    if choice < 0.3 and earlier:
        tag, size = rng.choice(earlier)
        kind, row, aligned = f"struct {tag}", name if in_cpp else f"(struct {tag}, {name})", aligned and "alignas(16) "
    elif choice < 0.4:
        kind, size = ("std::string" if in_cpp else rng.choice(["const char *", "mesh_bytes"])), 32
    elif choice < 0.5:
        kind = rng.choice(["char", "void *", "long double", "std::atomic<int>" if in_cpp else "_Atomic int"])
        row, size, is_saved, aligned = name if in_cpp else f"(MESH_UNSAVED, {name})", 16, False, ""
    if in_cpp and kind == "char":
        kind = "int8_t"
    rows = 2 if count and rng.random() < 0.3 else 1
    extents = ("[2]" if rows > 1 else "") + (f"[{count}]" if count else "")
    if count and in_cpp and is_saved and rng.random() < 0.5:
        kind, extents = f"std::array<{kind}, {count * rows}>", ""
    return Member(name, f"{aligned}{kind} {name}{extents}", row, is_saved, size * max(count, 1) * rows + 16)


def define(tag: str, members: list[Member], listed: list[Member], in_cpp: bool, head: str = "") -> str:
    source = f"struct {tag} {{ {head} {' '.join(m.declaration + ';' for m in members)} }};\n"
    source += f"MESH_FIELDS({', '.join([tag] + [m.row for m in listed if m.is_saved or not in_cpp])});\n"
    if in_cpp:
        source += f"MESH_UNSAVED({', '.join([tag] + [m.row for m in listed if not m.is_saved])});\n"
        source += f"MESH_METHODS({tag});\n"
    return source


def must_find(compiler: str, members: list[Member], omitted: Member) -> bool:
    """The exceptions are those of the manual."""
    before = members[:members.index(omitted)]
    if "++" in compiler:
        return not any("[300]" in m.declaration for m in members)
    if "clang" in compiler:
        return not any("_Atomic" in m.declaration for m in members) and (not before or any(m.is_saved for m in before))
    return sum(m.bytes_at_most for m in members) <= 4096


def draw_cases(rng: random.Random, compiler: str, count: int) -> list[Case]:
    in_cpp = "++" in compiler
    cases: list[Case] = []
    earlier: list[tuple[str, int]] = []
    for number in range(count):
        tag = f"whole{number}"
        members = [draw_member(rng, f"m{i}", earlier, in_cpp) for i in range(rng.randint(2, 7))]
        listed = rng.sample(members, len(members))
        head = rng.choice(["", "", f"{tag}() {{}}", f"virtual ~{tag}() = default;"]) if in_cpp else ""
        cases.append(Case(tag, define(tag, members, listed, in_cpp, head), True))
        size = sum(m.bytes_at_most for m in members)
        if size <= 600 and not (in_cpp and any("atomic" in m.declaration for m in members)):
            earlier.append((tag, size))
        omitted = rng.choice(members)
        if must_find(compiler, members, omitted):
            tag = f"partial{number}"
            cases.append(Case(tag, define(tag, members, [m for m in listed if m is not omitted], in_cpp), False))
    return cases


def program_of(cases: list[Case], in_cpp: bool) -> str:
    if in_cpp:
        head = "#include <array>\n#include <atomic>\n#include <mesh.hpp>\n"
        tries = [f'{{ const auto m = mesh::typed_module<{c.tag}>("{c.tag}"); try_module(node, &m); }}' for c in cases]
    else:
        head = "#include <stdalign.h>\n#include <stdio.h>\n#include <mesh/actor.h>\n"
        tries = [f'try_module(node, &(mesh_module){{.size = sizeof(mesh_module), .name = "{c.tag}", '
                 f".fields = {c.tag}_fields}});" for c in cases]
    return head + "".join(c.source for c in cases) + MAIN.replace("TRIES", "\n    ".join(tries))


def play(include: str, library: str, compiler: str, level: str, seed: int, count: int) -> int:
    in_cpp = "++" in compiler
    cases = draw_cases(random.Random(f"{seed} {level}"), compiler, count)
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([compiler, "-std=c++17" if in_cpp else "-std=c11", level, "-Wall", "-Wextra", "-Wpedantic",
                        "-Werror", "-I", include, "-x", "c++" if in_cpp else "c", "-", "-x", "none", library,
                        f"-Wl,-rpath,{os.path.dirname(library)}", "-o", f"{folder}/layouts"],
                       input=program_of(cases, in_cpp), text=True, check=True, timeout=900)
        output = subprocess.run([f"{folder}/layouts"], stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout
    results = dict(line.split() for line in output.splitlines())
    wrong = [c for c in cases if results[c.tag] != ("MESH_OK" if c.is_complete else "MESH_EINVAL")]
    for case in wrong:
        print(f"SEED={seed}, {compiler} {level}: {results[case.tag]} for\n{case.source}")
    print(f"{compiler} {level}: {count} complete structs, {len(cases) - count} others, {len(wrong)} wrong")
    return len(wrong)


def main(include: str, library: str) -> bool:
    seed, is_long = int(os.environ.get("SEED", "1")), bool(os.environ.get("LONG_TESTS"))
    levels = ["-O0", "-O1", "-O2", "-O3", "-Os"] if is_long else ["-O0", "-O2"]
    runs = [(compiler, level, 600 if is_long else 100) for compiler in ("gcc", "clang") for level in levels]
    runs += [(compiler, level, 60 if is_long else 12) for compiler in ("g++", "clang++")
             for level in (["-O0", "-O2"] if is_long else ["-O0"])]
    return sum(play(include, library, compiler, level, seed, count) for compiler, level, count in runs) != 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
