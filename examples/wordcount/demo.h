/* The narrated demo: counts the words of files, then shows a crash and passivation. */
#ifndef WORDCOUNT_DEMO_H
#define WORDCOUNT_DEMO_H

#include <stdbool.h>

#include "feed.h"

/* Runs the demo over count files, on a node where WordCounter is registered, and prints the report on stdout as text or
 * JSON. complete is set if every file was read and every check passed; failures are printed on stderr. Errors:
 * MESH_ENOMEM or the error of a call; no report is printed then. */
int demo_run(mesh_node *node, struct feed *f, char *const *files, size_t count, bool json, bool *complete);

#endif
