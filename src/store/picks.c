#include "store/picks.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "store/recent.h"

static int picks_compare(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    return x->due_ms != y->due_ms ? (x->due_ms > y->due_ms) - (x->due_ms < y->due_ms)
                                  : recent_compare_ids(&x->of, &y->of);
}

static int picks_compare_ids(const void *a, const void *b)
{
    const struct store_due *x = a, *y = b;
    const int order = recent_compare_ids(&x->of, &y->of);
    return order != 0 ? order : picks_compare(a, b);
}

void picks_init(struct picks *p, size_t max, const struct store_due *after)
{
    *p = (struct picks){.max = max, .has_after = after != NULL};
    if (after != NULL)
        p->after = *after;
}

/* Copies an entry's names into one allocation. capability.data is NULL if out of memory. */
static struct store_due picks_copy(const struct store_due *due)
{
    const mesh_bytes names[] = {due->of.capability, due->of.module, due->of.id};
    char *own = malloc(names[0].len + names[1].len + names[2].len + 1), *to = own;
    mesh_bytes kept[3] = {{NULL, 0}};
    for (int i = 0; i < 3 && own != NULL; i++) {
        if (names[i].len > 0)
            memcpy(to, names[i].data, names[i].len);
        kept[i] = (mesh_bytes){to, names[i].len};
        to += names[i].len;
    }
    return (struct store_due){{kept[0], kept[1], kept[2]}, due->due_ms};
}

static void picks_free(struct store_due *due)
{
    free((void *)(uintptr_t)due->of.capability.data);
}

void picks_fini(struct picks *p)
{
    for (size_t i = 0; i < p->count; i++)
        picks_free(&p->all[i]);
    free(p->all);
}

void picks_sort(struct picks *p)
{
    size_t kept = 0;
    if (p->count == 0)
        return;
    qsort(p->all, p->count, sizeof *p->all, picks_compare_ids);
    for (size_t i = 0; i < p->count; i++)
        if (kept > 0 && recent_compare_ids(&p->all[kept - 1].of, &p->all[i].of) == 0)
            picks_free(&p->all[i]);
        else
            p->all[kept++] = p->all[i];
    qsort(p->all, kept, sizeof *p->all, picks_compare);
    for (; kept > p->max; kept--)
        picks_free(&p->all[kept - 1]);
    p->count = kept;
    p->full = kept == p->max;
}

bool picks_ends_before(const struct picks *p, const struct store_due *due)
{
    return p->max == 0 || p->failed || (p->full && picks_compare(due, &p->all[p->max - 1]) >= 0);
}

bool picks_accepts(const struct picks *p, const struct store_due *due)
{
    return !picks_ends_before(p, due) && (!p->has_after || picks_compare(due, &p->after) > 0);
}

void picks_add(struct picks *p, const struct store_due *due)
{
    if (p->count == 2 * p->max)
        picks_sort(p);
    const bool fits = p->count < p->capacity || ARRAY_GROW(p->all, p->capacity, 64);
    if (fits)
        p->all[p->count] = picks_copy(due);
    p->failed = !fits || p->all[p->count].of.capability.data == NULL;
    p->count += !p->failed;
}
