/* Notices that the `mesh` program itself prints to stderr, as text or JSON to match the node's log. */
#ifndef CLI_TEXT_NOTICE_H
#define CLI_TEXT_NOTICE_H

#include <mesh/log.h>

/* Switches to JSON lines. Call it before creating any thread. */
void notice_use_json(void);

/* Prints one line, "mesh COMMAND: ..." or JSON. Thread-safe. */
__attribute__((format(printf, 3, 4))) void notice_print(mesh_log_level level, const char *command, const char *format,
                                                        ...);

#endif
