/* Fuzz target for messages to a process group (pg) scope. The input is any term that control_read would accept. When
 * the sending node disconnects, all its state must be removed. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "net/otp/pg.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

/* Every message that the scope sends must be a valid term. */
static void on_send(void *context, mesh_bytes peer, const struct control *c)
{
    (void)context;
    (void)peer;
    if (c->kind != CONTROL_MONITOR)
        must(mesh_term_check(c->message.data, c->message.len, NULL, NULL) == MESH_OK);
}

static void on_disconnect(void *context, mesh_bytes peer)
{
    (void)context;
    (void)peer;
}

/* The input is a sequence of terms, each of which is one message. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct service_actions actions = {.send = on_send, .disconnect = on_disconnect};
    const struct service service = {.actions = &actions, .creation = 1, .self = "c@127.0.0.1"};
    struct pg_shared shared = {0};
    const struct pg_config config = {
        .service = &service, .name = "pg", .number = 32, .ref_word = 2, .shared = &shared, .key = {1, 2}};
    const mesh_bytes peer = mesh_str("va@127.0.0.1");
    mesh_reader r = {data, data + size, 0};
    mesh_term message;
    mesh_buf group;
    mesh_buf_init(&group);
    must(mesh_put_atom(&group, mesh_str("g")) == MESH_OK);
    struct pg *pg = pg_create(&config);
    must(pg_join(pg, mesh_buf_term(&group), 100, NULL) == MESH_OK);
    pg_peer_up(pg, peer, false, NULL);
    while (mesh_read_term(&r, &message) == MESH_OK)
        if (mesh_term_check(message.data, message.len, NULL, NULL) == MESH_OK)
            pg_message(pg, peer, message);
    pg_peer_down(pg, peer);
    must(pg_count_remote_members(pg) == 0 && pg_has(pg, mesh_buf_term(&group)));
    pg_process_exited(pg, 100);
    must(!pg_has(pg, mesh_buf_term(&group)));
    pg_destroy(pg);
    mesh_buf_fini(&group);
    return 0;
}
