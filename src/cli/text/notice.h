/* Notices that the `mesh` program itself prints to stderr, as text or JSON to match the node's log. */
#ifndef CLI_TEXT_NOTICE_H
#define CLI_TEXT_NOTICE_H

#include "base/util/log/log.h"

/* The program's own log, for the events before and after the life of its node. Silent until notice_configure. */
extern struct logger notice_log;

/* Gives notice_log the node's level and format, and notices its format. Call it before creating any thread. */
void notice_configure(mesh_log_level level, bool is_json);

/* Prints one line, "mesh COMMAND: ..." or JSON. Thread-safe. */
__attribute__((format(printf, 3, 4))) void notice_print(mesh_log_level level, const char *command, const char *format,
                                                        ...);

#endif
