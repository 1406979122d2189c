/* The functions behind the macros of mesh/actor.h that a method uses. Those of mesh/invoke.h are in invoke/. */
#include <mesh/actor.h>

#include <stdarg.h>

#include "actor/runtime/hazards/diagnosis.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "actor/runtime/typed/scratch.h"
#include "base/containers/arena.h"
#include "base/term/fields/memory.h"
#include "base/term/local_buf.h"
#include "base/term/text/format.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/log/log.h"

static OFF_PATH char *api_actor_leak_text(const char *format, size_t size)
{
    static atomic_flag has_warned = ATOMIC_FLAG_INIT;
    if (!atomic_flag_test_and_set(&has_warned)) {
        struct logger log;
        log_init(&log, MESH_LOG_WARN, NULL, NULL);
        log_write(&log, MESH_LOG_WARN, "string of mesh_textf is never freed", log_bytes("format", mesh_str(format)),
                  log_bytes("hint", mesh_str("outside a handler or a task, use snprintf")));
    }
    return must_malloc(size);
}

/* The text is formatted a second time only if it does not fit into the buffer on the stack. */
const char *mesh_textf(const char *format, ...)
{
    char start[256];
    va_list args;
    va_start(args, format);
    const int result = format_text(start, sizeof start, format, args);
    const size_t len = result > 0 ? (size_t)result : 0;
    struct arena **memory = fields_host_memory(NULL);
    char *text = memory != NULL ? arena_must_allocate(memory, len + 1) : api_actor_leak_text(format, len + 1);
    if (len < sizeof start)
        copy_bytes(text, start, len);
    else
        (void)format_text(text, len + 1, format, args);
    va_end(args);
    text[len] = '\0';
    return text;
}

int mesh_refusef_args(struct mesh_pattern *site, int status, const char *pattern, const mesh_arg *args, size_t count)
{
    struct coroutine *c = coroutine_here();
    LOCAL_BUF(reason);
    const int rc = mesh_build_compiled(site, NULL, &reason, pattern, args, count);
    if (rc != MESH_OK || c == NULL)
        return rc != MESH_OK ? diagnosis_result("mesh_refusef", rc) : MESH_EREFUSED;
    scratch_of(c)->refusal = scratch_copy(c, mesh_buf_term(&reason));
    c->scratch->status = status >= 400 && status <= 599 ? status : 0;
    return MESH_EREFUSED;
}
