/* Collects the replies for the findings: see survey.h. */
#include "gateway/routes/findings/survey.h"

#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/bytes.h"
#include "base/util/durations.h"
#include "base/util/os/os_clock.h"

enum { SURVEY_STORE_MS = 2000 }; /* the extra time for a function that reads the store */

#define SURVEY_ROW(function, reads_store) {#function, offsetof(struct survey, function), reads_store},
static const struct {
    const char *function;
    size_t offset;
    bool reads_store;
} survey_rows[] = {SURVEY_FUNCTIONS(SURVEY_ROW)};

struct view *survey_view(const struct survey *survey, size_t i, const char **function)
{
    if (i >= sizeof survey_rows / sizeof *survey_rows)
        return NULL;
    *function = survey_rows[i].function;
    return (struct view *)((const char *)survey + survey_rows[i].offset);
}

mesh_term survey_reply(const struct view *view, size_t i)
{
    return i < view->count && view->nodes[i].answered ? mesh_buf_term(&view->nodes[i].value) : mesh_constant("nil");
}

mesh_bytes survey_state(const struct survey *survey, size_t i)
{
    mesh_bytes state;
    return mesh_match(survey_reply(&survey->health, i), "%{state: ~a}", &state) == MESH_OK ? state : mesh_str("");
}

void survey_take(struct survey *survey, const struct admin_request *request)
{
    struct admin_request each = *request;
    const size_t count = survey->info.count;
    bool *is_silent = must_calloc(count + 1, sizeof *is_silent);
    each.args = mesh_constant("[]");
    survey->clock_offset_ms = (int64_t)(os_clock_ns(CLOCK_REALTIME) / NS_PER_MS) - (int64_t)os_now_ms();
    struct view *view;
    for (size_t f = 0; (view = survey_view(survey, f, &each.function)) != NULL; f++) {
        if (view != &survey->info)
            *view = (struct view){.nodes = must_calloc(count + 1, sizeof *view->nodes)};
        for (size_t i = 0; view != &survey->info && i < count; i++)
            view_add(view, mesh_str(survey->info.nodes[i].name), survey->info.nodes[i].beam)->silent =
                is_silent[i] || (survey_rows[f].reads_store && bytes_have_prefix(survey_state(survey, i), "store"));
        each.timeout_ms = request->timeout_ms + (survey_rows[f].reads_store ? SURVEY_STORE_MS : 0);
        view_call(view, &each);
        for (size_t i = 0; i < count; i++) {
            const struct view_node *n = &view->nodes[i];
            is_silent[i] |=
                (view == &survey->info && !n->answered) || n->error == MESH_ETIMEOUT || n->error == MESH_ELOST;
        }
    }
    free(is_silent);
}

void survey_fini(struct survey *survey)
{
    const char *function;
    struct view *view;
    for (size_t f = 0; (view = survey_view(survey, f, &function)) != NULL; f++)
        view_fini(view);
}
