/* The functions of mesh/groups.h. They validate their arguments and forward to src/net/groups. */
#include <mesh/groups.h>

#include <stdlib.h>
#include <string.h>

#include <mesh/process.h>

#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/hazards/losses.h"
#include "actor/runtime/process/callback.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/term/block.h"
#include "base/term/nil.h"
#include "net/groups/groups.h"
#include "node/api/check.h"
#include "node/api/ties.h"
#include "node/core/node.h"

static struct groups *api_groups_of(const mesh_process *self)
{
    return mesh_process_node(self)->groups;
}

static bool api_groups_is_topic(mesh_bytes topic)
{
    return topic.len <= MESH_TOPIC_MAX && (topic.data != NULL || topic.len == 0);
}

int mesh_subscribe(mesh_process *self, mesh_bytes topic)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || !api_groups_is_topic(topic))
        return MESH_EINVAL;
    losses_note_setup(self->coroutine, "a subscription");
    if (!callback_may(self, OPERATION_RELATE))
        return MESH_OK;
    const int rc = groups_subscribe(api_groups_of(self), self, topic);
    return rc == MESH_OK ? api_ties_note_text(self->coroutine, TIE_TOPIC, topic, true) : rc;
}

int mesh_unsubscribe(mesh_process *self, mesh_bytes topic)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    if (self == NULL || !api_groups_is_topic(topic))
        return MESH_EINVAL;
    if (!callback_may(self, OPERATION_RELATE))
        return MESH_OK;
    groups_unsubscribe(api_groups_of(self), self, topic);
    return api_ties_note_text(self->coroutine, TIE_TOPIC, topic, false);
}

int mesh_publish(mesh_node *node, mesh_bytes topic, mesh_term message)
{
    if (!is_live(node) || !api_groups_is_topic(topic))
        return diagnosis_send_result(__func__, check_error(node));
    const int rc = check_term_argument(&node->runtime, "mesh_publish", "message", message);
    return rc == MESH_OK ? groups_publish(node->groups, topic, block_is_lent(message) ? message : term_or_nil(message))
                         : diagnosis_send_result(__func__, rc);
}

/* Validates a scope and a group, and replaces *scope by the name that peers see. */
static int api_groups_check(struct runtime *rt, const char *function, const char **scope, mesh_term group)
{
    if (*scope == NULL)
        *scope = "pg";
    else if (strcmp(*scope, "mesh") == 0) /* the membership uses this name, and a pg message would end the link */
        *scope = "mesh_pg";
    if (group.data == NULL)
        return MESH_EINVAL;
    const int rc = check_name(*scope);
    return rc == MESH_OK ? check_term_argument(rt, function, "group", group) : rc;
}

int mesh_group_join(mesh_process *self, const char *scope, mesh_term group)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    int rc = self == NULL ? MESH_EINVAL : api_groups_check(self->runtime, "mesh_group_join", &scope, group);
    if (rc != MESH_OK || !callback_may(self, OPERATION_RELATE))
        return rc;
    losses_note_setup(self->coroutine, "a group");
    rc = groups_join(api_groups_of(self), self, scope, group);
    return rc == MESH_OK ? api_ties_note_group(self->coroutine, scope, group, true) : rc;
}

int mesh_group_leave(mesh_process *self, const char *scope, mesh_term group)
{
    if (check_is_foreign(self, __func__))
        return MESH_ECONTEXT;
    int rc = self == NULL ? MESH_EINVAL : api_groups_check(self->runtime, "mesh_group_leave", &scope, group);
    if (rc != MESH_OK || !callback_may(self, OPERATION_RELATE))
        return rc;
    rc = groups_leave(api_groups_of(self), self, scope, group);
    return rc == MESH_OK ? api_ties_note_group(self->coroutine, scope, group, false) : rc;
}

int mesh_group_members(mesh_node *node, const char *scope, mesh_term group, mesh_pid *pids, size_t max, size_t *count)
{
    struct pg_view *view;
    if (!is_live(node) || count == NULL || (pids == NULL && max > 0))
        return check_error(node);
    int rc = api_groups_check(&node->runtime, "mesh_group_members", &scope, group);
    rc = rc ? rc : groups_members(node->groups, scope, group, &view);
    if (rc != MESH_OK)
        return rc;
    size_t n = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct pg_part *part = &view->parts[i];
        for (uint32_t k = 0; k < part->count && n + k < max; k++) {
            pids[n + k] = part->pid;
            pids[n + k].number = part->numbers[k];
        }
        n += part->count;
    }
    free(view);
    *count = n;
    return MESH_OK;
}

int mesh_group_send(mesh_node *node, const char *scope, mesh_term group, mesh_term message)
{
    if (!is_live(node))
        return check_error(node);
    int rc = api_groups_check(&node->runtime, "mesh_group_send", &scope, group);
    rc = rc ? rc : check_term_argument(&node->runtime, "mesh_group_send", "message", message);
    return rc == MESH_OK ? groups_send(node->groups, scope, group, term_or_nil(message))
                         : diagnosis_send_result(__func__, rc);
}
