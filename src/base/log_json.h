/* A message of the log as one line of JSON: see mesh_log_json. */
#ifndef BASE_LOG_JSON_H
#define BASE_LOG_JSON_H

#include <mesh/log.h>

enum { LOG_JSON_MAX_BYTES = 2048 };

/* Writes the line, which ends in a newline and not in a NUL, and returns its length. Pure. */
size_t log_json_line(const mesh_log_event *event, char line[LOG_JSON_MAX_BYTES]);

#endif
