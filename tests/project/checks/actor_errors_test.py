#!/usr/bin/env python3
"""Compiles wrong uses of mesh/actor.h. Each must fail with a short message whose first error names the culprit.

    actor_errors_test.py INCLUDE COMPILER…
"""
import subprocess
import sys
import tempfile

MAX_LINES = 15

CORRECT = """#include <mesh/actor.h>

struct item { const char *sku; int qty; };
MESH_FIELDS(item, sku, qty);
MESH_LIST(items, struct item);
MESH_LIST(names, const char *);

struct cart { int64_t total; const char *owner; struct items goods; int board[9]; char code[8]; };
MESH_FIELDS(cart, total, (MESH_DEFAULT, total, 1), owner, (struct items, goods), board, code, (MESH_RENAMED, "pin"));
MESH_METHODS(cart, "Cart", (int64_t, add, (int)), (int64_t, read, (void), const),
             (void, put, (mesh_process *, struct item, const char *, bool)), (void, drop, (struct item)));

int cart_add(struct cart *c, int amount, int64_t *total)
{
    mesh_push(&c->goods, (struct item){"tea", 2});
    *total = c->total += amount;
    return amount > 3 ? mesh_refusef(422, ":too_many") : MESH_OK;
}

int cart_read(const struct cart *c, int64_t *total)
{
    *total = c->total;
    return MESH_OK;
}

static int start(mesh_process *self, struct cart *c, mesh_term init_arg)
{
    return self == NULL || c == NULL || init_arg.len == 0;
}

MESH_ACTOR(cart, .durable = true, .init = start);

int use(mesh_node *node, const mesh_request *to, int64_t *total, int *small);
int use(mesh_node *node, const mesh_request *to, int64_t *total, int *small)
{
    *small = mesh_castf(node, to, mesh_message(cart_add, 2));
    *small = mesh_castf(node, &(mesh_request){.capability = "shop", .id = {"a", 1}},
                        mesh_message(cart_put, (struct item){"jam", 1}, "note", true));
    (void)mesh_invoke(node, &to[1], NULL, cart_read, NULL);
    return mesh_invoke(node, to, NULL, cart_add, 1, total);
}

#define max(a, b) ((a) > (b) ? (a) : (b))
struct gauge { int max; };
MESH_FIELDS(gauge, max);
MESH_METHODS(gauge, "Gauge", (int, max, (void)));
MESH_ACTOR(gauge);
"""

# The name that the first error must have, a text of the correct file, and its replacement.
MISTAKES = [
    ("cart_add", "c, int amount", "c, long amount"),
    ("cart_add", "int amount, int64_t *total)\n{", "int amount)\n{\n    int64_t total[1];"),
    ("cart_add", "int cart_add", "static int cart_add"),
    ("cart_read", "cart_read(const struct", "cart_read(struct"),
    ("", "    *total = c->total;", "    *total = c->total++;"),  # clang names only the variable
    ("owner", "const char *owner", "char *owner"),
    ("board", "int board[9]", "int board[3][3][3][3]"),
    ("board", "int board[9]", "int *board[3][3]"),
    ("board", "int board[9]", "int (*board)[3]"),
    ("board", "int board[9]", "int *board"),
    ("onwer", "1), owner,", "1), onwer,"),
    ("goods", "(struct items, goods)", "goods"),
    ("goods", "(struct items, goods)", "(struct item, goods)"),
    ("names", "names, const char *", "names, char *"),
    ("cart_drop", "(void, drop, (struct item))", "(void, drop, (struct item *))"),
    ("cart_drop", "(void, drop, (struct item))", "(void, drop, (const struct item *))"),
    ("cart_drop", "(void, drop, (struct item))", "(void, drop, (struct item item))"),
    ("cart_drop", "(void, drop, (struct item))", "(int *, drop, (int))"),
    ("cart_put", "item, const char *, bool", "item, char *, bool"),
    ("durabel", ".durable", ".durabel"),
    ("snapshot", ".durable = true", ".snapshot = NULL"),
    ("init", "start(mesh_process *self, struct cart *c,", "start(struct cart *c, mesh_process *self,"),
    ("cart_ad", "cart_add, 1, total", "cart_ad, 1, total"),
    ("add", "cart_add, 1, total", "add, 1, total"),
    ("cart_add", "cart_add, 1, total", "cart_add, total"),
    ("cart_add", "cart_add, 1, total", "cart_add, 1"),
    ("cart_add", "cart_add, 1, total", "cart_add, 1, total, 2"),
    ("cart_add", "cart_add, 1, total", 'cart_add, "one", total'),
    ("cart_add", "cart_add, 1, total", "cart_add, 1.5, total"),
    ("cart_add", "cart_add, 1, total", "cart_add, 1, small"),
    ("cart_add", "cart_add, 1, total", "cart_add, 1, *total"),
    ("cart_add", "cart_add, 1, total", "cart_add, 1, (uint64_t *)total"),
    ("cart_add", "(node, to, NULL", '(node, &(mesh_request){.capability = "shop", .id = to->id}, NULL'),
    ("cart_ad", "(cart_add, 2)", "(cart_ad, 2)"),
    ("cart_add", "(cart_add, 2)", "(cart_add)"),
    ("cart_add", "(cart_add, 2)", "(cart_add, 2, total)"),
    ("cart_add", "(cart_add, 2)", '(cart_add, "two")'),
    ("cart_put", '(struct item){"jam", 1}, "note"', '"note", (struct item){"jam", 1}'),
    ("cart_put", '(struct item){"jam", 1}', '&(struct item){"jam", 1}'),
    ("cart_put", '"note", true', 'mesh_str("note"), true'),
    ("cart_put", '"note", true', "small, true"),
    ("cart_put", '"note", true', '"note", "yes"'),
    ("items", '(struct item){"tea", 2}', '"tea"'),
    ("items", "mesh_push(&c->goods", "mesh_push(c->goods"),
]

# What clang cannot do. It lists six steps of the macros below an unknown member, and converts a fraction without a word
# in a macro of a system header.
CLANG_LINES = {"1), onwer,": 32}
CLANG_ACCEPTS = ["cart_add, 1.5, total"]


def compile_source(compiler, include, source, *flags):
    with tempfile.TemporaryDirectory() as folder:
        with open(folder + "/cart.c", "w") as file:
            file.write(source)
        done = subprocess.run([compiler, "-std=c11", "-I", include, *flags, "-fsyntax-only", "cart.c"], cwd=folder,
                              stderr=subprocess.STDOUT, stdout=subprocess.PIPE, text=True, timeout=60)
    return done.returncode, done.stdout


def problem_of(compiler, include, name, old, new):
    assert CORRECT.count(old) == 1, old
    if "clang" in compiler and new in CLANG_ACCEPTS:
        return None
    status, output = compile_source(compiler, include, CORRECT.replace(old, new))
    lines = output.splitlines()
    errors = [line.partition("error:")[2] for line in lines if "error:" in line]
    if status == 0 or not errors:
        return "it compiles\n" + output
    if name not in errors[0]:
        return f"its first error does not name {name}\n{output}"
    most = CLANG_LINES.get(new, MAX_LINES) if "clang" in compiler else MAX_LINES
    return f"it gives {len(lines)} lines\n{output}" if len(lines) > most else None


def main(include, *compilers):
    failures = 0
    for compiler in compilers:
        status, output = compile_source(compiler, include, CORRECT, "-Wall", "-Wextra", "-Wpedantic", "-Wconversion",
                                        "-Wshadow", "-Wmissing-prototypes", "-Werror")
        if status != 0:
            sys.exit(f"{compiler} refuses the correct file:\n{output}")
        if "unused-result" not in compile_source(compiler, include, CORRECT.replace("(void)mesh_invoke", "mesh_invoke"),
                                                 "-isystem", include)[1]:
            sys.exit(f"{compiler} does not warn of an ignored mesh_invoke")
        for name, old, new in MISTAKES:
            problem = problem_of(compiler, include, name, old, new)
            if problem is not None:
                failures += 1
                print(f"{compiler}, with {new!r}: {problem}")
    print(f"{len(MISTAKES)} mistakes with {len(compilers)} compilers: {failures} failures")
    return failures != 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
