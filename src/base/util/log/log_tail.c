/* Ring buffers of recent log lines: see log_tail.h. Readers hold the lock for one line at a time, so that they do not
 * delay writers. */
#include "base/util/log/log_tail.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/log/log.h"
#include "base/util/threads/lock.h"

struct log_tail_entry {
    uint64_t number, wall_ms;
    size_t len, message_len;
    char text[LOG_TAIL_LINE_BYTES]; /* "TIME LEVEL MESSAGE FIELDS\n", and a NUL */
};

struct log_tail {
    struct spin lock; /* leaf lock; protects all fields */
    uint64_t last_number;
    uint64_t added[MESH_LOG_DEBUG]; /* the number of lines ever added at each level, indexed by level - 1 */
    struct log_tail_entry entries[MESH_LOG_DEBUG][LOG_TAIL_LINES];
};

struct log_tail *log_tail_create(void)
{
    return must_calloc(1, sizeof(struct log_tail));
}

void log_tail_destroy(struct log_tail *tail)
{
    free(tail);
}

void log_tail_add(struct log_tail *tail, const mesh_log_event *event)
{
    const size_t ring = (size_t)event->level - MESH_LOG_ERROR;
    struct log_tail_entry entry = {.wall_ms = event->wall_ms, .message_len = strlen(event->message)};
    entry.len = log_line(event, false, entry.text, sizeof entry.text - 1) - 1; /* the length excludes the newline */
    spin_lock(&tail->lock);
    entry.number = ++tail->last_number;
    tail->entries[ring][tail->added[ring]++ % LOG_TAIL_LINES] = entry;
    spin_unlock(&tail->lock);
}

static struct log_tail_line log_tail_split(const struct log_tail_entry *e, size_t ring)
{
    const char *message = strchr(strchr(e->text, ' ') + 1, ' ') + 1;
    const size_t left = e->len - (size_t)(message - e->text);
    const size_t message_len = e->message_len < left ? e->message_len : left;
    const size_t fields_at = message_len < left ? message_len + 1 : left;
    return (struct log_tail_line){.number = e->number,
                                  .wall_ms = e->wall_ms,
                                  .level = (mesh_log_level)(MESH_LOG_ERROR + ring),
                                  .message = {message, message_len},
                                  .fields = {message + fields_at, left - fields_at}};
}

/* Copies the first line at or after *next that is still in the ring and not older than since_wall_ms. */
static bool log_tail_next(struct log_tail *tail, size_t ring, uint64_t since_wall_ms, uint64_t *next,
                          struct log_tail_entry *entry)
{
    spin_lock(&tail->lock);
    const uint64_t added = tail->added[ring];
    if (added - *next > LOG_TAIL_LINES)
        *next = added - LOG_TAIL_LINES;
    while (*next < added && tail->entries[ring][*next % LOG_TAIL_LINES].wall_ms < since_wall_ms)
        ++*next;
    const bool found = *next < added;
    if (found)
        *entry = tail->entries[ring][(*next)++ % LOG_TAIL_LINES];
    spin_unlock(&tail->lock);
    return found;
}

void log_tail_each(struct log_tail *tail, uint64_t since_wall_ms,
                   void (*visit)(void *context, const struct log_tail_line *line), void *context)
{
    struct log_tail_entry entry;
    for (size_t ring = 0; ring < MESH_LOG_DEBUG; ring++) {
        uint64_t next = 0;
        for (size_t n = 0; n < LOG_TAIL_LINES && log_tail_next(tail, ring, since_wall_ms, &next, &entry); n++) {
            const struct log_tail_line line = log_tail_split(&entry, ring);
            visit(context, &line);
        }
    }
}
