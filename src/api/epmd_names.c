/* ---- Listing an epmd's names ---- */
#include <mesh/admin.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/descriptors.h"
#include "base/threads.h"
#include "distribution/epmd_query_io.h"
#include "distribution/names.h"
#include "node/capabilities.h"
#include "node/services/name_list.h"

struct epmd_names_question {
    const char *host;
    uint16_t port;
    int error; /* a libuv error code */
    mesh_buf reply;
};

static void epmd_names_answered(void *context, int error, mesh_bytes reply, const union socket_address *address)
{
    struct epmd_names_question *q = context;
    (void)address;
    q->error = error;
    if (error == 0 && mesh_buf_append(&q->reply, reply.data, reply.len) != MESH_OK)
        q->error = UV_ENOMEM;
}

static void epmd_names_closed(void *context)
{
    (void)context;
}

static const struct epmd_query_fns epmd_names_fns = {.answered = epmd_names_answered, .closed = epmd_names_closed};

/* Runs on a library thread (see descriptors_init_loop). */
static void epmd_names_ask(void *arg)
{
    struct epmd_names_question *q = arg;
    uv_loop_t loop;
    q->error = descriptors_init_loop(&loop);
    if (q->error != 0)
        return;
    epmd_query_start(&loop, q->host, q->port, (mesh_bytes){NULL, 0}, &epmd_names_fns, q);
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
}

static int epmd_names_say(mesh_reason *reason, int error, const char *why)
{
    if (reason != NULL)
        snprintf(reason->text, sizeof reason->text, "%s", why);
    return error;
}

static int epmd_names_compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns whether alive can precede the @ of a node name; epmd itself accepts almost any bytes. */
static bool epmd_names_is_name(mesh_bytes alive)
{
    char full[NAME_MAX_BYTES];
    if (alive.len + 2 > sizeof full)
        return false;
    memcpy(full, alive.data, alive.len);
    full[alive.len] = '@';
    full[alive.len + 1] = 'h';
    return names_valid_node((mesh_bytes){full, alive.len + 2});
}

/* Builds the sorted list from the lines of epmd's reply. A valid line has at least 16 bytes, which bounds their
 * number. */
static int epmd_names_collect(mesh_bytes text, mesh_names **names)
{
    size_t room = text.len / 8 + 1, count = 0;
    mesh_bytes name;
    uint16_t port;
    char **list = calloc(room, sizeof *list);
    if (list == NULL)
        return MESH_ENOMEM;
    while (count < room && epmd_next_name(&text, &name, &port, NULL))
        if (epmd_names_is_name(name))
            list[count++] = must_copy(name.data, name.len);
    qsort(list, count, sizeof *list, epmd_names_compare_texts);
    int rc = name_list_create((const char *const *)list, count, names);
    while (count > 0)
        free(list[--count]);
    free(list);
    return rc;
}

int mesh_epmd_names(const char *host, uint16_t port, mesh_names **names, mesh_reason *reason)
{
    struct epmd_names_question q = {.host = host != NULL ? host : "127.0.0.1"};
    const char *wrong;
    mesh_bytes text;
    enum refusal why;
    if (names == NULL || !epmd_port(port, &q.port, &wrong))
        return epmd_names_say(reason, MESH_EINVAL, "ERL_EPMD_PORT: expected 1 to 65535");
    mesh_buf_init(&q.reply);
    threads_call(epmd_names_ask, &q);
    int rc = MESH_OK;
    if (q.error != 0)
        rc = epmd_names_say(reason, MESH_ESYSTEM, descriptors_explain(q.error).text);
    else if (epmd_read_names(mesh_buf_bytes(&q.reply), &text, &why) != EPMD_COMPLETE)
        rc = epmd_names_say(reason, MESH_ESYSTEM, refusal_text(why));
    else if (epmd_names_collect(text, names) != MESH_OK)
        rc = epmd_names_say(reason, MESH_ESYSTEM, mesh_strerror(MESH_ENOMEM));
    mesh_buf_fini(&q.reply);
    return rc;
}
