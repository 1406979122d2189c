/* What the program itself says on stderr between the lines of its node's log, in the same format as these. */
#ifndef CLI_TEXT_NOTES_H
#define CLI_TEXT_NOTES_H

#include <mesh/log.h>

/* Notes are lines of JSON from now on. Before the program has a second thread. */
void notes_as_json(void);

/* Says "mesh VERB: ..." on a line. Any thread. */
__attribute__((format(printf, 3, 4))) void notes_say(mesh_log_level level, const char *verb, const char *format, ...);

#endif
