/* Priorities for systemd's journal, which files a line as "info" unless it begins with a prefix (sd-daemon(3)). */
#ifndef BASE_UTIL_OS_JOURNAL_H
#define BASE_UTIL_OS_JOURNAL_H

#include <mesh/log.h>

#define JOURNAL_PREFIX_BYTES 3

/* Returns the priority prefix for a line on stderr if stderr is the journal, and otherwise "". The text is static. It
 * preserves errno, takes no lock and allocates nothing, so any thread and a crash report may call it. */
const char *journal_prefix(mesh_log_level level);

#endif
