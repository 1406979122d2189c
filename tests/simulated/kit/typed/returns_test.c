/* Tests which callback receives a post that is returned to its sender. */
#include <mesh/actor.h>
#include <mesh_test.h>

#include "support/check.h"
#include "support/logged.h"

struct payer {
    int refunds, infos;
};
MESH_FIELDS(payer, refunds, infos);
MESH_METHODS(payer, "Payer", (void, pay, (mesh_process *)), (void, take, (void)), (void, forge, (mesh_process *)),
             (int, refunds, (void), const), (int, infos, (void), const));

static mesh_node *node;

int payer_pay(struct payer *p, mesh_process *self)
{
    (void)p;
    return mesh_postf(self, &((mesh_request){.capability = "c", .id = mesh_str("payee")}), mesh_message(payer_take));
}

int payer_take(struct payer *p)
{
    (void)p;
    return MESH_ETIMEOUT;
}

int payer_forge(struct payer *p, mesh_process *self)
{
    mesh_pid own;
    (void)p;
    mesh_self(self, &own);
    return mesh_sendf(node, &own, "{:returned, :crashed, {\"c\", \"Payer\", \"payee\"}, :take}");
}

int payer_refunds(const struct payer *p, int *refunds)
{
    *refunds = p->refunds;
    return MESH_OK;
}

int payer_infos(const struct payer *p, int *infos)
{
    *infos = p->infos;
    return MESH_OK;
}

static int count_info(mesh_process *self, void *state, mesh_term message)
{
    (void)self, (void)message;
    ((struct payer *)state)->infos++;
    return MESH_OK;
}

static int refund(mesh_process *self, void *state, mesh_term message)
{
    (void)self;
    ((struct payer *)state)->refunds++;
    return mesh_match(message, "{:returned, :crashed, {\"c\", \"Payer\", \"payee\"}, _}");
}

MESH_ACTOR(payer, .handle_info = count_info, .handle_returned = refund);

/* Runs a method, and waits until a post would have returned. */
static void play(const mesh_module *module, const char *method, const char *refunds, const char *infos)
{
    mesh_test_begin(0);
    const mesh_node_options options = {.size = sizeof options, .store = mesh_test_store(), .log = logged_sink};
    assert_int_equal(mesh_node_start(&options, &node), MESH_OK);
    assert_int_equal(mesh_register_module(node, module), MESH_OK);
    assert_int_equal(mesh_register_capability(node, "c", NULL), MESH_OK);
    assert_string_equal(mesh_test_call(node, "c", "Payer", "a", method), ":ok");
    mesh_test_advance(10000);
    assert_string_equal(mesh_test_call(node, "c", "Payer", "a", ":refunds"), refunds);
    assert_string_equal(mesh_test_call(node, "c", "Payer", "a", ":infos"), infos);
    mesh_test_end();
}

TEST(a_returned_post_goes_to_handle_returned)
{
    play(&payer_module, ":pay", "1", "0");
}

TEST(the_handle_info_of_a_typed_module_cannot_swallow_it)
{
    mesh_module module = payer_module;
    module.handle_returned = NULL;
    play(&module, ":pay", "0", "0");
    assert_logged("ERROR message given up; kept as a dead letter * reason=\"the sender has no handle_returned\"");
}

TEST(an_info_that_looks_like_one_refunds_nothing)
{
    play(&payer_module, ":forge", "0", "1");
}
