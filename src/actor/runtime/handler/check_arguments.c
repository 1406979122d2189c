/* Validation of the process and the terms that user code passes to public functions. */
#include "actor/runtime/handler/check_arguments.h"

#include "actor/runtime/runtime.h"
#include "base/term/block.h"
#include "base/term/quick.h"
#include "base/util/clock.h"
#include "base/util/hot_path.h"

bool check_is_foreign(const mesh_process *self, const char *function)
{
    const struct coroutine *caller = state_pins_caller();
    if (self == NULL || caller == NULL || (self == &caller->self && caller->self.actor != NULL))
        return false;
    struct runtime *rt = caller->self.runtime;
    log_limited(&rt->log, &rt->log_bad_values, clock_now_ns(), MESH_LOG_WARN, "self is used outside its handler",
                log_name("function", mesh_str(function)),
                log_bytes("hint", mesh_str("let the task return its result, or send it to the process")));
    return true;
}

int check_term_slow(mesh_term term, size_t max_bytes, size_t *offset)
{
    if (term.data != NULL && term.len <= max_bytes && (block_is_lent(term) || quick_check(term.data, term.len)))
        return MESH_OK;
    const mesh_limits limits = {.bytes = max_bytes};
    return mesh_term_check(term.data, term.data != NULL ? term.len : 0, &limits, offset);
}

void log_rejected_term(struct runtime *rt, const char *function, const char *argument, int rc, size_t offset)
{
    log_write(&rt->log, MESH_LOG_DEBUG, "term rejected", log_name("function", mesh_str(function)),
              log_name("term", mesh_str(argument)), log_name("error", mesh_str(mesh_error_name(rc))),
              log_number("offset", (int64_t)offset));
}

ON_PATH bool check_is_sound(const struct runtime *rt, mesh_term term)
{
    return term.owner == MESH_TERM_SOUND && term.len - 1 < rt->options.max_message;
}

ON_PATH bool check_is_short(const struct runtime *rt, mesh_term term)
{
    return term.len <= MESSAGE_INLINE && check_is_sound(rt, term);
}

OFF_PATH int check_term_argument(struct runtime *rt, const char *function, const char *argument, mesh_term term)
{
    size_t offset = 0;
    int rc = check_term(term, rt->options.max_message, &offset);
    if (rc != MESH_OK)
        log_rejected_term(rt, function, argument, rc, offset);
    return rc;
}
