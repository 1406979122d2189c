/* The subjects of ties: see ties.h. */
#include "node/api/ties.h"

#include <string.h>

#include <mesh/groups.h>
#include <mesh/pattern.h>
#include <mesh/supervisor.h>

#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/scheduler/task.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"
#include "base/util/container_of.h"
#include "node/core/node.h"

/* The previous holder of a process releases its global name in the background, so a start waits for that. */
enum { API_TIES_GLOBAL_TRIES = 40, API_TIES_GLOBAL_PAUSE_MS = 50 };

int api_ties_note_text(struct coroutine *c, enum tie_type type, mesh_bytes text, bool is_made)
{
    LOCAL_BUF(subject);
    if (!ties_apply_to(c->self.actor))
        return MESH_OK;
    const int rc = mesh_put_binary(&subject, text);
    if (rc == MESH_OK)
        ties_note(c, type, mesh_buf_term(&subject), is_made);
    return rc;
}

int api_ties_note_group(struct coroutine *c, const char *scope, mesh_term group, bool is_made)
{
    LOCAL_BUF(subject);
    if (!ties_apply_to(c->self.actor))
        return MESH_OK;
    const int rc = mesh_build(&subject, "{~b, ~t}", mesh_str(scope), group);
    if (rc == MESH_OK)
        ties_note(c, TIE_GROUP, mesh_buf_term(&subject), is_made);
    return rc;
}

static int api_ties_register_global(mesh_node *node, mesh_term name, const mesh_pid *pid)
{
    int rc = mesh_register_global(node, name, pid, 0);
    for (int i = 1; rc == MESH_EEXISTS && i < API_TIES_GLOBAL_TRIES; i++)
        if (task_sleep(API_TIES_GLOBAL_PAUSE_MS) == MESH_OK)
            rc = mesh_register_global(node, name, pid, 0);
    return rc;
}

static int api_ties_apply(mesh_process *self, enum tie_type type, mesh_term subject, bool is_made)
{
    mesh_node *node = mesh_process_node(self);
    char name[MESH_NAME_SIZE];
    mesh_bytes text;
    mesh_term group = {0};
    mesh_pid pid;
    mesh_self(self, &pid);
    if (type == TIE_GLOBAL)
        return is_made ? api_ties_register_global(node, subject, &pid) : mesh_unregister_global(node, subject, 0);
    if ((type == TIE_GROUP ? mesh_match(subject, "{~b, ~t}", &text, &group) : mesh_match(subject, "~b", &text)) !=
        MESH_OK)
        return MESH_ENOMATCH;
    if (type == TIE_TOPIC)
        return is_made ? mesh_subscribe(self, text) : mesh_unsubscribe(self, text);
    if (text.len >= sizeof name || memchr(text.data, '\0', text.len) != NULL)
        return MESH_EBADNAME;
    bytes_to_text(name, text);
    if (type == TIE_GROUP)
        return is_made ? mesh_group_join(self, name, group) : mesh_group_leave(self, name, group);
    return is_made ? mesh_register_name(node, name, &pid) : mesh_unregister_name(node, name);
}

static bool api_ties_has_lost_name(struct runtime *rt, uint64_t number, enum tie_type type, mesh_term subject)
{
    mesh_bytes name;
    mesh_pid pid;
    if (type == TIE_NAME)
        return mesh_match(subject, "~b", &name) != MESH_OK || registered_find(rt, name) != number;
    const int rc = mesh_whereis_global(container_of(rt, mesh_node, runtime), subject, &pid);
    return rc == MESH_ENOPROCESS || (rc == MESH_OK && runtime_number(rt, &pid) != number);
}

const struct tie_hooks api_ties_hooks = {api_ties_apply, api_ties_has_lost_name};
