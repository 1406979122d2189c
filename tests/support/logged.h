/* A log sink that keeps its lines, so that a test can assert them. All nodes of the program may share it.
 *
 *    const mesh_node_options options = {.size = sizeof options, .log = logged_sink};
 *    ...
 *    assert_logged("WARN process crashed module=Counter id=\"c1\" reason=*");
 *
 * A pattern is matched by fnmatch against a whole line of the default format, without its time. */
#ifndef TESTS_SIGNALS_LOGGED_H
#define TESTS_SIGNALS_LOGGED_H

#include <stddef.h>

#include <mesh/log.h>

/* A mesh_log_fn; the context is unused. It keeps the latest 256 lines, and is thread-safe. */
void logged_sink(void *context, const mesh_log_event *event);

/* Waits for a matching line, for up to a minute of real time, and removes it. Fails the test if none comes. */
#define assert_logged(...) logged_take(__FILE__, __LINE__, __VA_ARGS__)
__attribute__((format(printf, 3, 4))) void logged_take(const char *file, int line, const char *format, ...);

/* Returns the number of kept lines that match. */
size_t logged_count(const char *pattern);

void logged_clear(void);

#endif
