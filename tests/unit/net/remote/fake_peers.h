/* Fixture for the tests of src/net/remote: one real node, whose peers are simulated by the test.
 *
 * Outgoing control messages are recorded as lines of text and checked with expect(). The come_ functions inject
 * incoming ones. Pids are printed with the names given to label(). */
#ifndef TESTS_UNIT_REMOTE_FAKE_PEERS_H
#define TESTS_UNIT_REMOTE_FAKE_PEERS_H

#include "support/agent.h"

#include "net/remote/remote.h"
#include "node/core/node.h"

extern mesh_node *node;
extern struct remote *remote;

/* The fixture. Its teardown checks that no relation, proxy or call remains. */
int remote_set_up(void **state);
int remote_tear_down(void **state);

/* These replace the fixture's node by one with other limits, or by one whose modules can be reloaded. */
void remote_restart(const struct remote_limits *limits);
void remote_restart_reloadable(void);

/* beam() returns a pid of the node beam@host, which is linked from the start. far() returns one of far@host, which is
 * linked only after far_up(). */
mesh_pid beam(uint64_t number);
mesh_pid far(uint64_t number);
void far_up(void);
void far_down(void);
void beam_down(void);
void beam_up(void);
int connects(void); /* Returns how often the node has asked for a connection. */

/* Returns the pid of the process with this id, which is started if necessary, and labels the pid with the id. */
mesh_pid pid_of(const char *id);
void label(const mesh_pid *pid, const char *name);

/* ---- What the node sends ---- */

/* Waits for the next outgoing message, and compares it with `line`. A line is "NODE KIND FROM TO", followed by the
 * reference ("own" if this node made it) and the payload, if the message has them. */
void expect(const char *line);
/* Like expect(), but with an fnmatch pattern. */
void expect_like(const char *pattern);
/* Returns the last payload that was sent in a block, which its line shows only as "block". The caller releases it. */
mesh_term take_block(void);
/* Checks that the node has sent no message beyond those already expected. */
void expect_nothing(void);
/* These return the reference and the unlink id of the last expected message. */
mesh_ref last_ref(void);
uint64_t last_id(void);
/* These return the number of exits that remote_watch has reported, and the pid number of the last one. */
int gone_count(void);
uint64_t gone_last(void);

/* ---- What comes from beam@host ---- */

/* Each of these delivers one control message to the node. A string `message` or `reason` is the text of a term. */
bool come_send(const mesh_pid *to, const char *message);
bool come_term(const mesh_pid *to, mesh_term message);
bool come_to_name(const char *name, mesh_term message);
bool come_monitor(const mesh_pid *from, const mesh_pid *to, uint32_t ref);
bool come_monitor_of(const mesh_pid *from, const char *name, uint32_t ref);
bool come_demonitor(const mesh_pid *from, const mesh_pid *to, uint32_t ref);
bool come_down(const mesh_pid *from, const mesh_pid *to, const mesh_ref *ref, const char *reason);
bool come_link(const mesh_pid *from, const mesh_pid *to);
bool come_unlink(const mesh_pid *from, const mesh_pid *to, uint64_t id);
bool come_unlink_ack(const mesh_pid *from, const mesh_pid *to, uint64_t id);
bool come_exit(const mesh_pid *from, const mesh_pid *to, const char *reason);
bool come_exit2(const mesh_pid *from, const mesh_pid *to, const char *reason);
mesh_ref beam_ref(uint32_t word);

/* ---- What processes do ---- */

/* Makes the process with this id run `fn` in its handler, and checks that the call succeeds. */
void act_on(const char *id, act_fn fn, void *arg);

struct relation_act {
    mesh_pid pid;
    mesh_ref ref;
    int rc; /* The result of the function that the act has called. */
};
int act_monitor(struct scene *s);
int act_demonitor(struct scene *s);
int act_link(struct scene *s);
int act_unlink(struct scene *s);
int act_trap(struct scene *s);
int act_write(struct scene *s);    /* Calls mesh_send(pid, :hello). */
int act_exit_pid(struct scene *s); /* Calls mesh_exit(pid, :boom). */
int act_crash_boom(struct scene *s);
/* The argument is two gates. The act opens the first, and stays in its handler until the second is open. */
int act_hold(struct scene *s);

/* These wait for the i-th info message that the processes receive, and check that it is {:DOWN, ref, :process, pid,
 * reason} or {:EXIT, pid, reason}. */
void expect_down(int i, const mesh_ref *ref, const mesh_pid *pid, const char *reason);
void expect_exit(int i, const mesh_pid *pid, const char *reason);

void expect_counts(uint32_t relations, uint32_t proxies);
/* Waits until no incoming call is open. An ending process fails its calls after its id can be activated again. */
void expect_no_open_calls(void);

#endif
