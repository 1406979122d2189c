#!/usr/bin/env python3
"""Compiles wrong uses of mesh/actor.h. Each must fail with a short message whose first error names the culprit.

    actor_errors_test.py INCLUDE COMPILER…
"""
import re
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

static void added(void *context, int error, const mesh_result *reply, int64_t sum)
{
    *(int64_t *)context = error == MESH_OK && reply != NULL ? sum : 0;
}

static void dropped(void *context, int error, const mesh_result *reply)
{
    *(int *)context = error == MESH_OK && reply != NULL;
}

int vary(mesh_node *n, const mesh_request *at, mesh_queue *q, mesh_completion *done, int64_t sums[4], int *ints);
int vary(mesh_node *n, const mesh_request *at, mesh_queue *q, mesh_completion *done, int64_t sums[4], int *ints)
{
    mesh_invoke_outcome outcomes[4];
    int rc = mesh_invoke_once(n, at, mesh_str("once"), NULL, cart_add, 11, sums);
    rc |= mesh_invoke_all(n, at, 4, outcomes, NULL, cart_add, 12, sums);
    rc |= mesh_invoke_all(n, at, 4, NULL, NULL, cart_put, (struct item){"tea", 1}, "", false);
    rc |= mesh_invoke_async(n, at, added, sums, cart_add, 13);
    rc |= mesh_invoke_async(n, at, dropped, ints, cart_put, (struct item){"tea", 3}, "", false);
    rc |= mesh_invoke_once_async(n, at, mesh_str("later"), added, NULL, cart_add, 14);
    rc |= mesh_invoke_queued(n, at, q, NULL, cart_add, 15);
    rc |= mesh_invoke_result(done, cart_add, sums);
    return rc;
}

#define max(a, b) ((a) > (b) ? (a) : (b))
struct gauge { int max; };
MESH_FIELDS(gauge, max);
MESH_METHODS(gauge, "Gauge", (int, max, (void)));
MESH_ACTOR(gauge);

MESH_METHODS(desk, "Desk", (struct item, serve, (int), later), (void, pause, (void), later),
             (bool, vote, (void), later));
struct guest { int rank; struct desk_serve_reply reply; };
MESH_FIELDS(guest, rank, (struct desk_serve_reply, reply));
MESH_LIST(guests, struct guest);
struct desk { struct guests queue; struct desk_pause_reply paused; struct desk_vote_reply voter; };
MESH_FIELDS(desk, (MESH_UNSAVED, queue), (MESH_UNSAVED, paused), (MESH_UNSAVED, voter));

int desk_serve(struct desk *d, int rank, struct desk_serve_reply reply)
{
    mesh_push(&d->queue, (struct guest){rank, reply});
    mesh_answer(d->paused);
    mesh_answer(d->voter, rank > 1);
    mesh_refuse_callf(d->voter, 429, "{:late, ~i}", rank);
    return mesh_answer(d->queue.items[0].reply, (struct item){"ham", 3});
}

int desk_pause(struct desk *d, struct desk_pause_reply reply)
{
    return d != NULL ? mesh_from_drop(reply.from) : MESH_OK;
}

MESH_ACTOR(desk);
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
    ("cart_add", "cart_add, 11, sums", "cart_add, 11"),
    ("cart_add", "cart_add, 11, sums", "cart_add, 11, ints"),
    ("cart_add", "cart_add, 11, sums", 'cart_add, "eleven", sums'),
    ("", 'mesh_str("once")', '"once"'),
    ("parentheses", 'mesh_str("once")', '(mesh_bytes){"once", 4}'),
    ("cart_ad", "cart_add, 12, sums", "cart_ad, 12, sums"),
    ("cart_add", "cart_add, 12, sums", "cart_add, sums"),
    ("cart_add", "cart_add, 12, sums", "cart_add, 12, ints"),
    ("cart_add", "cart_add, 12, sums", "cart_add, 12, &sums"),
    ("mesh_invoke_outcome", "4, outcomes,", "4, ints,"),
    ("cart_ad", "cart_add, 13)", "cart_ad, 13)"),
    ("cart_add", "cart_add, 13)", "cart_add)"),
    ("cart_add", "cart_add, 13)", "cart_add, 13, sums)"),
    ("cart_add", "cart_add, 13)", 'cart_add, "thirteen")'),
    ("cart_add", "added, sums,", "dropped, sums,"),
    ("cart_put", "dropped, ints,", "added, ints,"),
    ("parentheses", "(n, at, added", '(n, &(mesh_request){.capability = "shop", .id = at->id}, added'),
    ("cart_add", "added, NULL, cart_add, 14", "dropped, NULL, cart_add, 14"),
    ("cart_add", "cart_add, 14)", "cart_add, sums)"),
    ("cart_add", "cart_add, 15)", "cart_add, 15, sums)"),
    ("queue", "at, q, NULL", "at, &q, NULL"),
    ("cart_add", "done, cart_add, sums", "done, cart_add, ints"),
    ("cart_add", "done, cart_add, sums", "done, cart_add, *sums"),
    ("cart_put", "done, cart_add, sums", "done, cart_put, sums"),
    ("items", '(struct item){"tea", 2}', '"tea"'),
    ("items", "mesh_push(&c->goods", "mesh_push(c->goods"),
    ("desk_pause", "struct desk_pause_reply reply)", "struct desk_vote_reply reply)"),
    ("", '(struct item){"ham", 3}', '"ham"'),
    ("", '(struct item){"ham", 3}', '&(struct item){"ham", 3}'),
    ("", '.reply, (struct item){"ham", 3})', ".reply)"),
    ("", "mesh_answer(d->paused)", "mesh_answer(d->paused, 1)"),
    ("", "d->voter, rank > 1", 'd->voter, "yes"'),
    ("", "mesh_answer(d->paused)", "mesh_answer(d->paused.from)"),
    ("", "mesh_refuse_callf(d->voter,", "mesh_refuse_callf(d->queue,"),
]

# What clang cannot do. It lists six steps of the macros below an unknown member, and converts a fraction without a word
# in a macro of a system header.
CLANG_LINES = {"1), onwer,": 32}
# Further errors follow the right one: for a compound literal that splits the arguments, and for each of the two
# functions that an asynchronous call takes from its method.
MORE_LINES = {'(mesh_bytes){"once", 4}': 24, '(n, &(mesh_request){.capability = "shop", .id = at->id}, added': 18,
              "cart_ad, 13)": 26}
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
    most = {**MORE_LINES, **(CLANG_LINES if "clang" in compiler else {})}.get(new, MAX_LINES)
    return f"it gives {len(lines)} lines\n{output}" if len(lines) > most else None


def main(include, *compilers):
    failures = 0
    for compiler in compilers:
        status, output = compile_source(compiler, include, CORRECT, "-Wall", "-Wextra", "-Wpedantic", "-Wconversion",
                                        "-Wshadow", "-Wmissing-prototypes", "-Werror")
        if status != 0:
            sys.exit(f"{compiler} refuses the correct file:\n{output}")
        ignoring, count = re.subn(r"(\(void\)|rc \|= )mesh_invoke", "mesh_invoke", CORRECT)
        ignoring = ignoring.replace("int rc = mesh_invoke_once", "int rc = 0; mesh_invoke_once")
        if compile_source(compiler, include, ignoring, "-isystem", include)[1].count("unused-result") != count + 1:
            sys.exit(f"{compiler} does not warn of each ignored typed call")
        for name, old, new in MISTAKES:
            problem = problem_of(compiler, include, name, old, new)
            if problem is not None:
                failures += 1
                print(f"{compiler}, with {new!r}: {problem}")
    print(f"{len(MISTAKES)} mistakes with {len(compilers)} compilers: {failures} failures")
    return failures != 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
