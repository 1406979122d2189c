/* Heuristic that delays reads on a busy link to batch messages. Each millisecond's statistics decide the next. */
#include "net/distribution/read_delay.h"

#include <stdatomic.h>
#include <string.h>

#include "base/util/clock.h"

/* The values of read_delay.sample that are not a reply's id. At most one reply is sampled per millisecond, or fast
 * replies would be overrepresented. */
enum read_delay_sampling { SAMPLE_NEXT, SAMPLE_NONE, SAMPLE_CLAIMED };

/* Returns the first two id words of a reference. Its encoding is a tag, a word count, node, creation and the words. */
static uint64_t read_delay_id_of(mesh_term ref)
{
    const uint8_t *bytes = ref.data;
    uint64_t id = 0;
    const size_t words = ref.len > 3 ? (size_t)bytes[1] << 8 | bytes[2] : 0;
    if (words >= 2 && 4 * words < ref.len)
        memcpy(&id, bytes + ref.len - 4 * words, sizeof id);
    return id > SAMPLE_CLAIMED ? id : SAMPLE_NONE;
}

void read_delay_note_reply(struct read_delay *p, mesh_term alias)
{
    uint64_t next = SAMPLE_NEXT;
    if (atomic_load_explicit(&p->sample, memory_order_relaxed) != next ||
        !atomic_compare_exchange_strong_explicit(&p->sample, &next, SAMPLE_CLAIMED, memory_order_acquire,
                                                 memory_order_relaxed))
        return;
    p->replied_ns = clock_now_ns();
    atomic_store_explicit(&p->sample, read_delay_id_of(alias), memory_order_release); /* publishes replied_ns */
}

void read_delay_note_demonitor(struct read_delay *p, mesh_term ref)
{
    const uint64_t sample = atomic_load_explicit(&p->sample, memory_order_acquire);
    if (sample <= SAMPLE_CLAIMED || sample != read_delay_id_of(ref))
        return;
    /* The threshold includes the millisecond that the read delay itself may have added. */
    p->sample_was_slow = clock_now_ns() - p->replied_ns >= READ_DELAY_SLOW_NS + (uint64_t)READ_DELAY_MS * 1000000;
    atomic_store_explicit(&p->sample, SAMPLE_NONE, memory_order_relaxed);
}

static void read_delay_start_sample(struct read_delay *p, uint64_t now_ms)
{
    const uint64_t sample = atomic_load_explicit(&p->sample, memory_order_relaxed);
    if (sample == SAMPLE_NEXT || sample == SAMPLE_CLAIMED) {
        p->sampled_ms = now_ms;
    } else if (sample == SAMPLE_NONE || now_ms - p->sampled_ms >= READ_DELAY_SAMPLE_TIMEOUT_MS) {
        p->sample_was_slow = p->sample_was_slow && sample == SAMPLE_NONE;
        /* Release: this thread's read of replied_ns must precede the next write, in read_delay_note_reply. */
        atomic_store_explicit(&p->sample, SAMPLE_NEXT, memory_order_release);
        p->sampled_ms = now_ms;
    }
}

bool read_delay_should_pause(struct read_delay *p, uint64_t now_ms)
{
    if (now_ms == p->checked_ms)
        return p->pause;
    /* Relaxed: the counter guards no other data. A concurrent increment may count for the next millisecond. */
    const uint32_t slow_replies = atomic_exchange_explicit(&p->slow_replies, 0, memory_order_relaxed);
    read_delay_start_sample(p, now_ms);
    p->pause =
        p->messages >= READ_DELAY_MIN_MESSAGES && (p->sample_was_slow || slow_replies >= p->messages - p->messages / 4);
    p->messages = 0;
    p->checked_ms = now_ms;
    return p->pause;
}
