/* System test of term encoding and printing. Random terms from a BEAM (elixir/terms.exs) must return unchanged from a C
 * process, and print in C as Elixir's inspect prints them. */
#include <stdio.h>
#include <string.h>

#include "support/fixtures/setup.h"
#include "support/net/beam.h"
#include "support/net/nodes.h"
#include "support/rounds.h"

#define C_NODE "c@127.0.0.1"

enum { STEP = 25000 };

/* Copies one scalar, or the header of one container, by decoding and encoding it. */
static int copy_piece(mesh_reader *r, mesh_buf *out)
{
    double number;
    bool negative;
    uint8_t scratch[4];
    unsigned last_bits;
    uint32_t count;
    mesh_bytes bytes;
    mesh_pid pid;
    mesh_ref ref;
    mesh_term term;
    int rc;
    switch (mesh_read_type(r)) {
    case MESH_TYPE_INT:
        rc = mesh_read_bigint(r, &negative, &bytes, scratch);
        return rc == MESH_OK ? mesh_put_bigint(out, negative, bytes) : rc;
    case MESH_TYPE_FLOAT:
        rc = mesh_read_float(r, &number);
        return rc == MESH_OK ? mesh_put_float(out, number) : rc;
    case MESH_TYPE_ATOM:
        rc = mesh_read_atom(r, &bytes);
        return rc == MESH_OK ? mesh_put_atom(out, bytes) : rc;
    case MESH_TYPE_REF:
        rc = mesh_read_ref(r, &ref);
        return rc == MESH_OK ? mesh_put_ref(out, &ref) : rc;
    case MESH_TYPE_PID:
        rc = mesh_read_pid(r, &pid);
        return rc == MESH_OK ? mesh_put_pid(out, &pid) : rc;
    case MESH_TYPE_TUPLE:
        rc = mesh_read_tuple(r, &count);
        return rc == MESH_OK ? mesh_put_tuple(out, count) : rc;
    case MESH_TYPE_MAP:
        rc = mesh_read_map(r, &count);
        return rc == MESH_OK ? mesh_put_map(out, count) : rc;
    case MESH_TYPE_EMPTY:
        rc = mesh_read_empty(r);
        return rc == MESH_OK ? mesh_put_empty(out) : rc;
    case MESH_TYPE_LIST:
        rc = mesh_read_list(r, &count);
        return rc == MESH_OK ? mesh_put_list(out, count) : rc;
    case MESH_TYPE_BINARY:
    case MESH_TYPE_BITS:
        rc = mesh_read_bits(r, &bytes, &last_bits);
        return rc == MESH_OK && last_bits % 8 != 0 ? mesh_put_bits(out, bytes, last_bits)
               : rc == MESH_OK                     ? mesh_put_binary(out, bytes)
                                                   : rc;
    default: /* ports and funs can only be copied as whole terms */
        rc = mesh_read_term(r, &term);
        return rc == MESH_OK ? mesh_put_term(out, term) : rc;
    }
}

/* Copies a term piece by piece. Its encoding is a flat sequence of pieces, so nested containers need no stack. */
static int copy_anew(mesh_term term, mesh_buf *out)
{
    mesh_reader r = mesh_reader_of(term);
    int rc = MESH_OK;
    while (rc == MESH_OK && mesh_read_type(&r) != MESH_TYPE_END)
        rc = copy_piece(&r, out);
    return rc;
}

/* Replies with {Terms, Text}. With `anew`, the terms are decoded and encoded again. */
static int answer_with_text(mesh_from from, bool anew, mesh_term terms)
{
    mesh_buf copy, text, reply;
    mesh_buf_init(&copy);
    mesh_buf_init(&text);
    mesh_buf_init(&reply);
    int rc = anew ? copy_anew(terms, &copy) : MESH_OK;
    if (rc == MESH_OK)
        rc = mesh_inspect(terms, &text);
    if (rc == MESH_OK)
        rc = mesh_build(&reply, "{~t, ~b}", anew ? mesh_buf_term(&copy) : terms, mesh_buf_bytes(&text));
    if (rc == MESH_OK)
        rc = mesh_reply(from, mesh_buf_term(&reply));
    mesh_buf_fini(&copy);
    mesh_buf_fini(&text);
    mesh_buf_fini(&reply);
    return rc;
}

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    mesh_term terms;
    (void)self;
    (void)state;
    if (mesh_match(message, "{:same, ~t}", &terms) == MESH_OK)
        return answer_with_text(from, false, terms);
    if (mesh_match(message, "{:anew, ~t}", &terms) == MESH_OK)
        return answer_with_text(from, true, terms);
    return mesh_reply(from, message);
}

TEST(terms_round_trip_and_print_as_in_elixir)
{
    static const mesh_module mirror = {.size = sizeof mirror, .name = "Mirror", .handle_call = handle_call};
    const char *const names[] = {"va@127.0.0.1"};
    struct beam beam;
    const uint16_t port = free_port();
    const pid_t epmd = beam_start_epmd(port);
    beam_start_elixir(&beam, names, 1, COOKIE, port);
    nodes_use_epmd(port);
    mesh_node *node = nodes_start(C_NODE, NULL, NULL);
    serve_module(node, &mirror, "test");
    beam_expect(&beam, "Node.ping(:\"" C_NODE "\")", ":pong");
    beam_expect(&beam, "Code.require_file(\"" MESH_TESTS "/system/beam/elixir/terms.exs\"); :ok", ":ok");
    beam_expect(&beam, "Terms.atoms({:mesh, :\"" C_NODE "\"}, :test)", "true");
    const int terms = rounds_sequential(STEP, 1000000);
    for (int first = 0; first < terms; first += STEP) {
        char line[200], wanted[40];
        snprintf(line, sizeof line, "Terms.trip({:mesh, :\"" C_NODE "\"}, :test, %d, %d)", first, STEP);
        snprintf(wanted, sizeof wanted, "{:ok, %d}", STEP);
        beam_expect(&beam, line, wanted);
    }
    print_message("%d terms travelled and were printed\n", terms);
    agent_stop(node);
    beam_stop(&beam);
    beam_kill_program(epmd);
}

int main(void)
{
    beam_require_elixir();
    return cases_run(NULL, NULL);
}
