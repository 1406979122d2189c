/* System test of the mesh_admin functions, called from a real BEAM node. */
#include "support/net/nodes.h"

#include <stdio.h>

#include "support/net/beam.h"

#define CALL(kind, function, args) kind ":call('a@127.0.0.1', mesh_admin, " function ", " args ")"

TEST(beam_calls_the_admin_functions)
{
    struct beam beam;
    const uint16_t port = free_port();
    const pid_t epmd = beam_start_epmd(port);
    nodes_use_epmd(port);
    mesh_node *a = nodes_start("a@127.0.0.1", NULL, NULL);
    nodes_give(&a, 1);
    beam_start(&beam, "-name", "beam@127.0.0.1", COOKIE, port);

    beam_expect(&beam, "net_adm:ping('a@127.0.0.1')", "pong");
    assert_int_equal(mesh_wait_for(a, 2, PATIENCE_MS), MESH_OK);
    beam_expect(&beam,
                "#{name := N, links := L} = " CALL("rpc", "info",
                                                   "[]") ", {N =:= <<\"a@127.0.0.1\">>, [K || #{kind := K} <- L]}",
                "{true,[beam]}");
    beam_expect(&beam, "[#{name := C}] = " CALL("erpc", "capabilities", "[]") ", C =:= <<\"test\">>", "true");
    beam_expect(&beam, "#{owners := O, shards := S} = " CALL("erpc", "ring", "[test]") ", {byte_size(O), S}",
                "{8192,4096}");
    beam_expect(&beam, "{error, #{error := E}} = " CALL("rpc", "leave", "[test, 'a@127.0.0.1']") ", E",
                "'MESH_EINVAL'");
    beam_expect(&beam, "#{calls := N, cluster := #{held := H}} = " CALL("rpc", "stats", "[]") ", {N, H}", "{0,4096}");
    beam_expect(&beam, CALL("rpc", "waits", "[]"), "#{count => 0,waits => []}");
    beam_expect(
        &beam,
        "{error, #{error := E}} = " CALL("rpc", "call", "[test, <<\"Nobody\">>, <<\"x\">>, hello, nil, 60000]") ", E",
        "'MESH_ENOMODULE'");
    beam_expect(&beam, "{badrpc, {'EXIT', {R, _}}} = " CALL("rpc", "ring", "[1]") ", R", "badarg");
    beam_expect(&beam, "catch " CALL("erpc", "drain", "[0]") ", done", "done");
    beam_expect(&beam, "{error, #{error := E}} = " CALL("rpc", "drain", "[60000]") ", E",
                "'MESH_ENOCAPABILITY'"); /* it is the capability's last node */
    beam_expect(&beam, CALL("rpc", "drain", "[60000, force]"), "ok");
    beam_expect(&beam, "#{drained := D} = " CALL("rpc", "progress", "[]") ", D", "true");

    beam_stop(&beam);
    assert_int_equal(mesh_node_stop(a), MESH_OK);
    beam_kill_program(epmd);
}

int main(void)
{
    beam_require();
    return cases_run(NULL, NULL);
}
