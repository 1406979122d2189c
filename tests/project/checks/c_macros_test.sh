#!/bin/sh
# Checks with gcc and clang that the macros of the C headers accept compound literals without a warning, and that a
# field table or a pattern with a wrong member or argument does not compile.
set -eu
include="$(cd "$(dirname "$0")/../../.." && pwd)/include"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

cat >"$dir/accepted.c" <<'END'
#include <mesh.h>
#define TO &(mesh_request){.capability = "c", .module = "M", .id = id, .timeout_ms = 5}
int f(mesh_process *self, mesh_node *n, mesh_bytes id, mesh_result *r, mesh_done_fn done, int *context)
{
    return mesh_postf(self, &(mesh_request){.module = "M", .id = id}, "~i", 7) +
           mesh_castf(n, &(const mesh_request){.capability = "c", .module = "M", .id = id}, ":a") +
           mesh_callf(n, &(mesh_request){.capability = "c", .module = "M", .id = id}, r, "{~b, ~f}", id, 1.5) +
           mesh_callf(n, &(mesh_request){.capability = "c", .module = "M", .id = id, .timeout_ms = 5}, r, ":a") +
           mesh_replyf((mesh_from){0}, "{~s, ~i, ~p}", "}", '}', &(mesh_pid){0}) +
           mesh_callf(n, TO, r, "~i", mesh_castf(n, (TO), "~b", ((mesh_bytes){"a", 1}))) +
           mesh_call_oncef(n, &(mesh_request){.module = "M", .id = id}, (mesh_bytes){"k", 1}, r, "~i", 1) +
           mesh_call_asyncf(n, &(mesh_request){.capability = "c", .module = "M", .id = id}, done, context, ":a") +
           mesh_call_once_asyncf(n, &(mesh_request){.module = "M", .id = id}, id, done, context, ":a") +
           mesh_call_queuedf(n, &(mesh_request){.capability = "c", .module = "M", .id = id}, NULL, context, ":a") +
           mesh_gen_callf(n, &(mesh_server){.name = "a", .node = "b@c"}, MESH_DEFAULT_TIMEOUT, r, "~i", 1) +
           mesh_gen_castf(n, &(mesh_server){.name = "a", .node = "b@c"}, "~i", 1) +
           mesh_sendf(n, &(mesh_pid){1, 2, "a@b"}, "~i", 1) + mesh_exitf(n, &(mesh_pid){1, 2, "a@b"}, ":kill") +
           mesh_send_afterf(n, 5, &(mesh_pid){1, 2, "a@b"}, NULL, ":tick") +
           mesh_send_everyf(n, 5, &(mesh_pid){1, 2, "a@b"}, NULL, ":tick") +
           mesh_group_sendf(n, NULL, (mesh_term){NULL, 0, NULL}, "~i", 1) +
           mesh_publishf(n, (mesh_bytes){"a", 1}, "~i", 1) + mesh_table_putf(self, "t", (mesh_bytes){"a", 1}, "~i", 1) +
           mesh_castf(n, TO, "[~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i,~i]", 1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 1, 2, 3,
                      4, 5, 6);
}
struct site { mesh_node *node; const mesh_request *to; mesh_result *result; const char *pattern; int n; unsigned bit : 1; };
struct site *next(void);
int g(mesh_node **nodes, mesh_request *to, mesh_result *r, const char **patterns, int i, int j, int k, int l)
{
    return mesh_callf(next()->node, next()->to, next()->result, next()->pattern, next()->n, next()->n + 1) +
           mesh_callf(nodes[i++], to + j++, &r[k++], patterns[l++], !next()->bit) +
           mesh_castf(next()->node, &(mesh_request){.module = next()->pattern, .id = {0}}, "~i", -next()->n) +
           mesh_castf(next()->node, to, "~i", mesh_castf(next()->node, to, "~i", mesh_castf(*nodes, to, "~i", 1)));
}
END

# One mistake on each line that is marked. A compiler must report each of them.
cat >"$dir/refused.c" <<'END'
#include <mesh.h>
struct in { int x; };
struct s { int n, list[2], grid[2][2][2], *pointer; const void *view; long double wide;
           struct in in, ins[2]; double real; };
static const mesh_field in[] = {MESH_FIELD(struct in, x), {0}};
static const char *const names[] = {"a"};
const mesh_field t0[] = {MESH_FIELD(struct s, missing), {0}};         // wrong
const mesh_field t1[] = {MESH_FIELD(struct s, grid), {0}};            // wrong
const mesh_field t2[] = {MESH_FIELD(struct s, view), {0}};            // wrong
const mesh_field t3[] = {MESH_FIELD(struct s, wide), {0}};            // wrong
const mesh_field t4[] = {MESH_FIELD(struct s, in), {0}};              // wrong
const mesh_field t5[] = {MESH_STRUCT(struct s, n, in), {0}};          // wrong
const mesh_field t6[] = {MESH_STRUCT(struct s, in, names), {0}};      // wrong
const mesh_field t7[] = {MESH_ARRAY(struct s, pointer, n), {0}};      // wrong
const mesh_field t8[] = {MESH_ARRAY(struct s, list, real), {0}};      // wrong
const mesh_field t9[] = {MESH_ARRAY(struct s, ins, n), {0}};          // wrong
const mesh_field u0[] = {MESH_ENUM(struct s, real, names), {0}};      // wrong
const mesh_field u1[] = {MESH_REST(struct s, n), {0}};                // wrong
const mesh_field u2[] = {MESH_DEFAULT(struct s, in, 1), {0}};         // wrong
int f(mesh_node *n, struct s *s) { return mesh_castf(n, 0, "~m", s); } // wrong
int g(mesh_node *n, struct s s) { return mesh_castf(n, 0, "{~i, ~m}", 1, s); } // wrong
int h(mesh_node *n) { return mesh_publishf(n, "topic", "~i", 1); }    // wrong
int i(struct in *p) { return mesh_struct_read(mesh_constant("1"), mesh_struct(in, &p), 0); } // wrong
END

# Compound literals that the preprocessor splits. The first error must say what to do.
cat >"$dir/split" <<'END'
mesh_castf(0, &(mesh_request){.capability = "c", .module = "M", .id = {"a", 1}}, "~i", 1)
mesh_replyf((mesh_from){0}, "{~i, ~b}", 1, (mesh_bytes){"a", 1})
END

for compiler in gcc clang; do
    for flag in -O2 -fsanitize=address,undefined; do
        "$compiler" -std=c11 -fsyntax-only -Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror "$flag" \
            -I"$include" "$dir/accepted.c"
    done
    while read -r code; do
        echo "int f(void) { return $code; }" | "$compiler" -fsyntax-only -I"$include" -include mesh.h -xc - 2>&1 |
            grep -m1 error | grep -q 'put parentheses' || { echo "$compiler gives no advice: $code" && exit 1; }
    done <"$dir/split"
    case "$compiler" in
    gcc) flag=-ftrack-macro-expansion=0 ;;
    *) flag=-ferror-limit=0 ;;
    esac
    "$compiler" -std=c11 -fsyntax-only "$flag" -I"$include" "$dir/refused.c" 2>"$dir/said" || true
    grep -n '// wrong' "$dir/refused.c" | while IFS=: read -r line code; do
        grep -q "refused.c:$line:[0-9]*: error" "$dir/said" || { echo "$compiler accepts: $code" && exit 1; }
    done
done
