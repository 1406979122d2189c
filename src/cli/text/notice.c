/* Printing of the `mesh` program's own notices to stderr, as text or JSON. */
#include "cli/text/notice.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <mesh/process.h>

#include "base/util/log/log_queue.h"
#include "base/util/os/journal.h"
#include "base/util/reason.h"
#include "cli/text/syntax.h"

struct logger notice_log;

void notice_configure(mesh_log_level level, bool is_json)
{
    log_init(&notice_log, level, is_json ? mesh_log_json : NULL, NULL);
}

void notice_print(mesh_log_level level, const char *command, const char *format, ...)
{
    char text[2 * SYNTAX_TEXT_MAX_BYTES]; /* room for a setting's value and the error */
    REASON_FORMAT(text, format);
    if (notice_log.is_json) {
        notice_log.sink(notice_log.context,
                        &(mesh_log_event){.level = level, .wall_ms = mesh_now_ms(), .message = text});
        return;
    }
    char line[sizeof text + 64];
    snprintf(line, sizeof line - 1, "%smesh %s: %s", journal_prefix(level), command, text);
    const size_t len = strlen(line);
    line[len] = '\n';
    (void)log_queue_write(line, len + 1);
}
