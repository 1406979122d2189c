/* Builder of mesh_names lists. The struct, the pointers and the strings share one allocation. */
#include "node/core/name_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/bytes.h"

int name_list_create(const char *const *names, size_t count, mesh_names **out)
{
    size_t bytes = sizeof(mesh_names) + count * sizeof(char *);
    for (size_t i = 0; i < count; i++)
        bytes += strlen(names[i]) + 1;
    mesh_names *n = malloc(bytes);
    if (n == NULL)
        return MESH_ENOMEM;
    n->count = count;
    n->name = (const char **)(n + 1);
    char *text = (char *)(n->name + count);
    for (size_t i = 0; i < count; i++) {
        n->name[i] = text;
        text = stpcpy(text, names[i]) + 1;
    }
    *out = n;
    return MESH_OK;
}

int name_list_take_sorted(char **names, size_t count, mesh_names **out)
{
    qsort((void *)names, count, sizeof *names, bytes_compare_texts);
    const int rc = name_list_create((const char *const *)names, count, out);
    while (count > 0)
        free(names[--count]);
    free((void *)names);
    return rc;
}

void mesh_names_free(mesh_names *names)
{
    free(names);
}
