/* Tests of messages, monitors, links and exit signals between local processes and processes on other nodes. */
#include "unit/net/remote/fake_peers.h"

#include <stdio.h>

FIXTURE(remote_set_up, remote_tear_down)

/* ---- Messages ---- */

TEST(test_sends)
{
    struct relation_act t = {.pid = beam(1)};
    static const uint8_t kill[] = {119, 4, 'k', 'i', 'l', 'l'};
    mesh_pid b = beam(1);
    label(&b, "b");
    pid_of("x");
    act_on("x", act_write, &t);
    expect("beam@host send x b :hello");
    assert_int_equal(mesh_send(node, &b, (mesh_term){0}), MESH_OK);
    expect("beam@host send - b nil");
    act_on("x", act_exit_pid, &t);
    expect("beam@host exit2 x b :boom");
    assert_int_equal(mesh_exit(node, &b, (mesh_term){.data = kill, .len = sizeof kill}), MESH_OK);
    expect("beam@host exit2 c@host/10 b :kill");
    mesh_pid bad = {.number = 1, .creation = 1, .node = "\xff@host"};
    assert_int_equal(mesh_send(node, &bad, (mesh_term){0}), MESH_EINVAL);
    assert_int_equal(connects(), 0);
    expect_nothing();
}

TEST(test_infos_arrive)
{
    mesh_pid x = pid_of("x"), gone = x, other_node = x, forged = x;
    assert_true(come_send(&x, "{:hello, 1}"));
    script_await(&script.infos, 1);
    assert_true(mesh_match(script.info[0], "{:hello, 1}") == MESH_OK);
    gone.creation++;
    assert_false(come_send(&gone, ":hello"));
    snprintf(other_node.node, sizeof other_node.node, "d@host");
    assert_false(come_send(&other_node, ":hello"));
    forged.number |= PIDS_REMOTE;
    assert_false(come_send(&forged, ":hello"));
    for (uint64_t n = 1; n < PIDS_RESERVED; n++) {
        forged.number = n;
        assert_int_equal(come_send(&forged, ":hello"), n == PIDS_MESH);
    }
    act_on("x", act_stop, NULL);
    script_await(&script.terminates, 1);
    pid_of("x"); /* Starts a new activation, which has another pid. */
    assert_false(come_send(&x, ":hello"));
    assert_int_equal(script_count(&script.infos), 1);
}

/* ---- Monitors ---- */

TEST(test_monitors)
{
    struct relation_act t = {.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1), other = beam(2);
    label(&b, "b");
    act_on("x", act_monitor, &t);
    assert_int_equal(t.rc, MESH_OK);
    expect("beam@host monitor x b own");
    mesh_ref sent = last_ref();
    assert_true(mesh_ref_equal(&sent, &t.ref));
    expect_counts(1, 1);
    come_down(&b, &x, &t.ref, "{:shutdown, 1}");
    expect_down(0, &t.ref, &b, "{:shutdown, 1}");
    expect_counts(0, 0);
    come_down(&b, &x, &t.ref, ":again");
    come_down(&other, &x, &sent, ":again");
    act_on("x", act_ok, NULL);
    assert_int_equal(script_count(&script.infos), 1);
    expect_nothing();
}

TEST(test_demonitors)
{
    struct relation_act t = {.pid = beam(1)}, other = t;
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_monitor, &t);
    act_on("x", act_monitor, &other);
    expect("beam@host monitor x b own");
    expect("beam@host monitor x b own");
    expect_counts(2, 1);
    act_on("x", act_demonitor, &t);
    expect("beam@host demonitor x b own");
    mesh_ref ref = last_ref();
    assert_true(mesh_ref_equal(&ref, &t.ref));
    come_down(&b, &x, &t.ref, ":late");
    act_on("x", act_ok, NULL);
    assert_int_equal(script_count(&script.infos), 0);
    act_on("x", act_stop, NULL); /* An exit removes the process's monitors. */
    expect("beam@host demonitor x b own");
    expect_counts(0, 0);
}

TEST(test_is_monitored)
{
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    assert_true(come_monitor(&b, &x, 5));
    assert_true(come_monitor(&b, &x, 6));
    assert_true(come_monitor(&b, &x, 7));
    assert_true(come_demonitor(&b, &x, 6));
    assert_true(come_demonitor(&b, &x, 6));
    expect_counts(2, 1);
    assert_int_equal(act_call(node, "x", act_crash_boom, NULL, NULL), MESH_ECRASHED);
    expect("beam@host down x b ref5 :boom");
    expect("beam@host down x b ref7 :boom");
    expect_counts(0, 0);
    assert_false(come_monitor(&b, &x, 8)); /* The dispatcher would answer this with noproc. */
    pid_of("x");
    assert_false(come_monitor(&b, &x, 8));
    expect_counts(0, 0);
    expect_nothing();
}

/* The DOWN carries the monitored name, not the pid. */
TEST(test_is_monitored_by_name)
{
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    assert_int_equal(mesh_register_name(node, "clock", &x), MESH_OK);
    assert_false(come_monitor_of(&b, "nobody", 4));
    assert_true(come_monitor_of(&b, "clock", 5));
    assert_int_equal(act_call(node, "x", act_crash_boom, NULL, NULL), MESH_ECRASHED);
    expect("beam@host down :clock b ref5 :boom");
    expect_counts(0, 0);
}

TEST(test_reasons)
{
    mesh_pid b = beam(1);
    label(&b, "b");
    mesh_pid x = pid_of("x");
    come_monitor(&b, &x, 1);
    act_on("x", act_stop, NULL);
    expect("beam@host down x b ref1 :normal");
    x = pid_of("y");
    come_monitor(&b, &x, 2);
    assert_true(come_exit2(&b, &x, ":kill"));
    expect("beam@host down y b ref2 :killed");
    x = pid_of("z");
    come_monitor(&b, &x, 3);
    assert_true(come_exit2(&b, &x, "{:why, \"a text that is too long for a message that has its reason inside\"}"));
    expect("beam@host down z b ref3 {:why, \"a text that is too long for a message that has its reason inside\"}");
}

/* ---- Links ---- */

TEST(test_links)
{
    struct relation_act t = {.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_link, &t);
    expect("beam@host link x b");
    act_on("x", act_link, &t); /* A second link has no effect. */
    assert_int_equal(t.rc, MESH_OK);
    expect_counts(1, 1);
    come_exit(&b, &x, ":boom");
    script_await(&script.terminates, 1);
    assert_string_equal(script.reason, ":boom");
    expect_counts(0, 0);
    pid_of("x");
    act_on("x", act_link, &t);
    expect("beam@host link x b");
    assert_int_equal(act_call(node, "x", act_crash_boom, NULL, NULL), MESH_ECRASHED);
    expect("beam@host exit x b :boom");
    expect_counts(0, 0);
    expect_nothing();
}

TEST(test_traps_exits)
{
    struct relation_act t = {.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_trap, NULL);
    act_on("x", act_link, &t);
    expect("beam@host link x b");
    come_exit(&b, &x, ":noproc");
    expect_exit(0, &b, ":noproc");
    expect_counts(0, 0);
    come_exit(&b, &x, ":again"); /* This exit is ignored, since the link is gone. */
    come_exit2(&b, &x, ":please");
    expect_exit(1, &b, ":please");
    come_exit2(&b, &x, ":normal");
    expect_exit(2, &b, ":normal");
    assert_int_equal(script_count(&script.terminates), 0);
    come_exit2(&b, &x, ":kill");
    script_await(&script.terminates, 1);
    assert_string_equal(script.reason, ":killed");
}

TEST(test_unlinks)
{
    struct relation_act t = {.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_link, &t);
    expect("beam@host link x b");
    act_on("x", act_unlink, &t);
    expect("beam@host unlink x b");
    uint64_t id = last_id();
    assert_int_not_equal(id, 0);
    expect_counts(1, 1);
    come_exit(&b, &x, ":late"); /* The link's signals are ignored until the unlink is acknowledged. */
    come_link(&b, &x);
    come_unlink(&b, &x, 3);
    come_unlink_ack(&b, &x, id + 1);
    expect_counts(1, 1);
    come_unlink_ack(&b, &x, id);
    expect_counts(0, 0);
    act_on("x", act_unlink, &t);
    act_on("x", act_ok, NULL);
    assert_int_equal(script_count(&script.terminates), 0);
    expect_nothing();
}

/* If the process links again before its unlink is acknowledged, the acknowledgement is ignored. */
TEST(test_links_again)
{
    struct relation_act t = {.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_link, &t);
    act_on("x", act_unlink, &t);
    expect("beam@host link x b");
    expect("beam@host unlink x b");
    uint64_t id = last_id();
    act_on("x", act_link, &t);
    expect("beam@host link x b");
    come_unlink_ack(&b, &x, id);
    expect_counts(1, 1);
    come_exit(&b, &x, ":boom");
    script_await(&script.terminates, 1);
    expect_counts(0, 0);
}

TEST(test_is_linked)
{
    mesh_pid x = pid_of("x"), b = beam(1), c = beam(2);
    label(&b, "b");
    label(&c, "c");
    assert_true(come_link(&b, &x));
    assert_true(come_link(&b, &x));
    assert_true(come_link(&c, &x));
    expect_counts(2, 2);
    assert_true(come_unlink(&c, &x, 9));
    come_exit(&c, &x, ":boom");
    act_on("x", act_ok, NULL);
    expect_counts(1, 1);
    come_exit(&b, &x, ":normal"); /* A normal exit does not stop the process. */
    act_on("x", act_ok, NULL);
    expect_counts(0, 0);
    assert_true(come_link(&b, &x));
    assert_int_equal(act_call(node, "x", act_crash_boom, NULL, NULL), MESH_ECRASHED);
    expect("beam@host exit x b :boom");
    assert_false(come_link(&b, &x));
    expect_counts(0, 0);
    expect_nothing();
}

/* ---- A process with unhandled signals ---- */

struct held {
    struct gate inside, go;
    struct relation_act relation;
    bool link_too;
};

/* Blocks in the handler until the test releases it, then unlinks. */
static int act_hold_and_unlink(struct scene *s)
{
    struct held *h = s->arg;
    gate_add(&h->inside);
    pthread_mutex_lock(&h->go.lock);
    while (h->go.count == 0)
        pthread_cond_wait(&h->go.changed, &h->go.lock);
    pthread_mutex_unlock(&h->go.lock);
    if (h->link_too)
        mesh_link(s->self, &h->relation.pid);
    mesh_unlink(s->self, &h->relation.pid);
    return act_ok(s);
}

TEST(test_unlinks_from_exited_process)
{
    struct held h = {.inside = GATE_INIT, .go = GATE_INIT, .relation.pid = beam(1)};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    act_on("x", act_link, &h.relation);
    expect("beam@host link x b");
    assert_int_equal(act_cast(node, "x", act_hold_and_unlink, &h), MESH_OK);
    gate_await(&h.inside, 1);
    come_exit(&b, &x, ":boom");
    expect_counts(0, 1); /* The proxy stays, since the process may still refer to it. */
    gate_add(&h.go);
    act_on("x", act_ok, NULL);
    assert_int_equal(script_count(&script.terminates), 0);
    expect_counts(0, 0);
    expect_nothing();
}

/* Link, unlink, link and exit all wait in the mailbox, while the handler itself links and unlinks. */
TEST(test_signal_handled_late)
{
    struct held h = {.inside = GATE_INIT, .go = GATE_INIT, .relation.pid = beam(1), .link_too = true};
    mesh_pid x = pid_of("x"), b = beam(1);
    label(&b, "b");
    assert_int_equal(act_cast(node, "x", act_hold_and_unlink, &h), MESH_OK);
    gate_await(&h.inside, 1);
    come_link(&b, &x);
    come_unlink(&b, &x, 1);
    come_link(&b, &x);
    come_exit(&b, &x, ":boom");
    expect_counts(0, 1);
    gate_add(&h.go);
    script_await(&script.terminates, 1); /* The process ends, since the second link arrived before the exit. */
    expect("beam@host link x b");
    expect("beam@host unlink x b");
    uint64_t id = last_id();
    expect_counts(1, 1);
    come_unlink_ack(&b, &x, id);
    expect_counts(0, 0);
}
