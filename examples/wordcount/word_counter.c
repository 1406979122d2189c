/* The module WordCounter, whose state is one number.
 *
 * The handlers of a process never overlap, so the state needs no lock or atomic. A new process starts with zeroed
 * state, so the module needs no init. The number is saved in the snapshot, so a count survives passivation; after a
 * crash the process restarts from its last snapshot. */
#include "word_counter.h"

enum { CALL_TIMEOUT_MS = 60000 }; /* long, because a call with an unknown outcome would spoil the count */

struct word_counter {
    uint64_t count;
};

static const mesh_field word_counter_fields[] = {MESH_FIELD(struct word_counter, count), {0}};

static int handle_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct word_counter *w = state;
    if (mesh_match(message, WORD_ADD) == MESH_OK)
        w->count++;
    else if (mesh_match(message, WORD_CRASH) == MESH_OK)
        return mesh_crashf(self, "{:told_to_crash, ~b}", mesh_id(self));
    else if (mesh_match(message, WORD_READ) != MESH_OK)
        return mesh_from_drop(from); /* unknown message: the caller gets MESH_ENOREPLY */
    return mesh_replyf(from, "~u", w->count);
}

int word_counter_register(mesh_node *node)
{
    static const mesh_module module = {
        .size = sizeof module, .name = WORD_COUNTER, .fields = word_counter_fields, .handle_call = handle_call};
    int error = mesh_register_module(node, &module);
    return error ? error : mesh_register_capability(node, WORDS, NULL);
}

int word_counter_call(mesh_node *node, const char *word, size_t len, mesh_term message, uint64_t *count, mesh_pid *pid)
{
    const mesh_request request = {
        .module = WORD_COUNTER,
        .capability = WORDS,
        .id = {word, len},
        .payload = message,
        .timeout_ms = CALL_TIMEOUT_MS,
    };
    mesh_result result = {0};
    int error = mesh_call(node, &request, &result);
    error = error ? error : mesh_match(result.value, "~u", count);
    if (!error && pid)
        *pid = result.pid;
    mesh_result_release(&result);
    return error;
}
