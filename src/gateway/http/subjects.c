/* The busiest subjects: see subjects.h. */
#include "gateway/http/subjects.h"

#include <stdlib.h>

#include "base/term/items.h"
#include "base/util/bytes.h"

#define SUBJECTS_DECAY 0.25 /* the fraction that each count loses every second */

void subjects_count(struct subjects *all, mesh_bytes name, unsigned amount)
{
    struct subject *s = all->at, *least = all->at, *const end = all->at + SUBJECTS_TRACKED;
    name.len = name.len < SUBJECTS_NAME_MAX ? name.len : SUBJECTS_NAME_MAX;
    pthread_mutex_lock(&all->lock);
    for (; s < end && !bytes_equal((mesh_bytes){s->name, s->len}, name); s++)
        least = s->count < least->count ? s : least;
    const double cancelled = s < end ? 0 : least->count < amount ? least->count : amount;
    for (struct subject *each = all->at; cancelled > 0 && each < end; each++)
        each->count -= cancelled;
    if (s == end && cancelled < amount) {
        s = least;
        s->len = name.len;
        (void)bytes_put((uint8_t *)s->name, name.data, name.len);
    }
    if (s < end)
        s->count += amount - cancelled;
    pthread_mutex_unlock(&all->lock);
}

static int subjects_compare(const void *a, const void *b)
{
    const double x = ((const struct subject *)a)->count, y = ((const struct subject *)b)->count;
    return (x < y) - (x > y);
}

int subjects_report(struct subjects *all, mesh_buf *out)
{
    LOCAL_ITEMS(items);
    pthread_mutex_lock(&all->lock);
    qsort(all->at, SUBJECTS_TRACKED, sizeof *all->at, subjects_compare);
    for (struct subject *s = all->at; s < all->at + SUBJECTS_TRACKED; s++) {
        const uint64_t per_s = (uint64_t)(s->count * SUBJECTS_DECAY + 0.5);
        if (per_s > 0 && items.count < SUBJECTS_REPORTED)
            ITEMS_ADD(&items, "%{subject: ~b, per_s: ~u}", ((mesh_bytes){s->name, s->len}), per_s);
        s->count = s->count >= 0.5 ? s->count * (1 - SUBJECTS_DECAY) : 0;
    }
    pthread_mutex_unlock(&all->lock);
    return items_finish(&items, out);
}
