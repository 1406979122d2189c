/* Reader of SQLite's write-ahead log, which detects damage (see wal.h).
 *
 * Frame checksums are cumulative, so SQLite rejects every frame after a damaged one. But each frame's stored checksum
 * seeds the next, so later frames can still be verified, and distinguished from stale frames and a torn commit. */
#include "store/file/sqlite/wal.h"

#include <stdlib.h>
#include <string.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/load.h"
#include "store/file/sqlite/vfs.h"

enum { WAL_HEAD_BYTES = 32, WAL_PAGE_MAX_BYTES = 65536, WAL_SECTOR_BYTES = 512 };

struct wal_sum {
    uint32_t a, b;
};

struct wal_walk {
    FILE *file;
    uint8_t head[WAL_HEAD_BYTES];
    uint32_t page_bytes;
    bool big_endian;
    uint8_t salts[8];
    struct wal_sum sum;      /* the checksum that is stored in the last frame read */
    struct wal_sum computed; /* the checksum that was computed for that frame */
    uint8_t frame[WAL_FRAME_BYTES + WAL_PAGE_MAX_BYTES];
};

/* Extends a checksum over len bytes, a multiple of 8. */
static struct wal_sum wal_add(struct wal_sum sum, bool big_endian, const uint8_t *p, size_t len)
{
    for (const uint8_t *end = p + len; p < end; p += 8) {
        sum.a += (big_endian ? load_be32(p) : load_le32(p)) + sum.b;
        sum.b += (big_endian ? load_be32(p + 4) : load_le32(p + 4)) + sum.a;
    }
    return sum;
}

static struct wal_sum wal_read_sum(const uint8_t *p)
{
    return (struct wal_sum){load_be32(p), load_be32(p + 4)};
}

static bool wal_same(struct wal_sum a, struct wal_sum b)
{
    return a.a == b.a && a.b == b.b;
}

/* Reads the header. Returns false if it is invalid, in which case SQLite ignores the whole file. */
static bool wal_begin(struct wal_walk *w)
{
    const uint8_t *head = w->head;
    if (fread(w->head, sizeof w->head, 1, w->file) != 1)
        return false;
    const uint32_t magic = load_be32(head);
    w->page_bytes = load_be32(head + 8);
    w->big_endian = (magic & 1) != 0;
    memcpy(w->salts, head + 16, sizeof w->salts);
    w->sum = wal_read_sum(head + 24);
    return (magic & ~1U) == 0x377f0682 && w->page_bytes >= 512 && w->page_bytes <= WAL_PAGE_MAX_BYTES &&
           (w->page_bytes & (w->page_bytes - 1)) == 0 &&
           wal_same(w->sum, wal_add((struct wal_sum){0, 0}, w->big_endian, head, 24));
}

enum wal_kind {
    WAL_END,
    WAL_OTHER, /* damaged, or stale from an earlier use of the file */
    WAL_PAGE,
    WAL_COMMIT, /* the last frame of a commit */
};

/* Reads the next frame. Sets *ours if at least one of its salts matches the header. */
static enum wal_kind wal_next(struct wal_walk *w, bool *ours)
{
    if (fread(w->frame, WAL_FRAME_BYTES + w->page_bytes, 1, w->file) != 1)
        return WAL_END;
    const bool first = memcmp(w->frame + 8, w->salts, 4) == 0, second = memcmp(w->frame + 12, w->salts + 4, 4) == 0;
    struct wal_sum sum = wal_add(w->sum, w->big_endian, w->frame, 8);
    sum = wal_add(sum, w->big_endian, w->frame + WAL_FRAME_BYTES, w->page_bytes);
    w->computed = sum;
    w->sum = wal_read_sum(w->frame + 16);
    *ours = first || second;
    if (!first || !second || !wal_same(sum, w->sum))
        return WAL_OTHER;
    return load_be32(w->frame + 4) != 0 ? WAL_COMMIT : WAL_PAGE;
}

/* Finds the first invalid frame, and sets *ends if it ends a commit. Returns false if all frames are valid. */
static bool wal_find_damage(struct wal_walk *w, uint64_t *offset, bool *ends)
{
    bool ours = false;
    enum wal_kind kind = WAL_PAGE;
    for (*offset = WAL_HEAD_BYTES; kind != WAL_END; *offset += WAL_FRAME_BYTES + w->page_bytes) {
        kind = wal_next(w, &ours);
        if (kind == WAL_OTHER) {
            *ends = ours && load_be32(w->frame + 4) != 0;
            return true;
        }
    }
    return false;
}

/* Reconstructs the header's values after wal_begin has failed, and returns whether the file ever had a header. The
 * header is synced before the first frame and rewritten atomically, so an unused file is empty or all zeros. The damage
 * may extend over frames, so the salts are those of the first frame with a valid checksum, if there is one. */
static bool wal_recover_head(struct wal_walk *w)
{
    static const uint8_t zeros[WAL_HEAD_BYTES] = {0};
    if (fread(w->frame, WAL_FRAME_BYTES, 1, w->file) != 1 || fseek(w->file, WAL_HEAD_BYTES, SEEK_SET) != 0)
        return false;
    const bool is_used = memcmp(w->head, zeros, WAL_HEAD_BYTES) != 0 || memcmp(w->frame, zeros, WAL_FRAME_BYTES) != 0;
    w->page_bytes = VFS_PAGE_BYTES;
    w->big_endian = false;
    memcpy(w->salts, w->frame + 8, sizeof w->salts);
    for (bool ours; wal_next(w, &ours) != WAL_END;)
        if (load_be32(w->frame) != 0 && wal_same(w->computed, w->sum)) {
            memcpy(w->salts, w->frame + 8, sizeof w->salts);
            return true;
        }
    return is_used;
}

/* Whether flipping one bit of a word with this weight in the checksum produces the difference. */
static bool wal_is_bit(struct wal_sum difference, struct wal_sum weight)
{
    for (uint32_t bit = 1; bit != 0; bit <<= 1)
        if ((difference.a == bit * weight.a && difference.b == bit * weight.b) ||
            (difference.a == 0 - bit * weight.a && difference.b == 0 - bit * weight.b))
            return true;
    return false;
}

/* Returns the checksum weight of the word eight bytes earlier. */
static struct wal_sum wal_weigh_earlier(struct wal_sum weight)
{
    return (struct wal_sum){weight.a + weight.b, weight.a + 2 * weight.b};
}

/* Whether a single flipped bit explains why the last frame read is invalid. Sets *in_commit_field if the bit may be in
 * the field that marks the end of a commit. */
static bool wal_has_one_wrong_bit(const struct wal_walk *w, bool *in_commit_field)
{
    const struct wal_sum difference = {w->computed.a - w->sum.a, w->computed.b - w->sum.b};
    struct wal_sum first = {1, 1}, second = {0, 1}; /* the weights of the last two words in the checksum */
    bool found = wal_same(w->computed, w->sum) ||
                 wal_is_bit(difference, (struct wal_sum){1, 0}); /* a bit in the salts or the checksum */
    for (uint32_t i = 0; i < w->page_bytes / 8; i++) {
        found = found || wal_is_bit(difference, first) || wal_is_bit(difference, second);
        first = wal_weigh_earlier(first);
        second = wal_weigh_earlier(second);
    }
    *in_commit_field = wal_is_bit(difference, second);
    return found || *in_commit_field || wal_is_bit(difference, first);
}

/* Whether the header of the last frame read ends a commit, whatever its checksum is. If a sector begins at its salts, a
 * torn write can leave the commit field of an older frame in front of them. */
static bool wal_marks_commit(const struct wal_walk *w, bool ours)
{
    const long salts_offset = ftell(w->file) - (long)(WAL_FRAME_BYTES + w->page_bytes) + 8;
    return ours && load_be32(w->frame + 4) != 0 && salts_offset % WAL_SECTOR_BYTES != 0;
}

/* Whether the last frame read is preallocated, or from an earlier use of the file. Each use increments the first salt
 * and the header's checkpoint number. */
static bool wal_is_unused(const struct wal_walk *w)
{
    const uint32_t age = load_be32(w->salts) - load_be32(w->frame + 8);
    if (load_be64(w->frame + 8) == 0)
        return memcmp(w->frame, w->frame + 1, WAL_FRAME_BYTES + w->page_bytes - 1) == 0;
    return age > 0 && age <= load_be32(w->head + 12);
}

/* Decides whether an invalid frame is damage or a torn write. A commit that a power cut has interrupted may lack any of
 * its frames, so one commit that ends at or after the invalid frame is no evidence of damage. Two such commits are
 * evidence. So is one with a single flipped bit, or one that is followed by a write, which can only have begun after
 * its sync. A flipped bit without a commit is no evidence: a kill can leave a new frame header in front of an older,
 * nearly identical page. */
static void wal_check(FILE *file, struct wal_index *index)
{
    struct wal_walk *w = must_calloc(1, sizeof *w);
    w->file = file;
    bool ends, ours, in_commit_field;
    if (!wal_begin(w)) {
        index->is_damaged = wal_recover_head(w);
    } else if (wal_find_damage(w, &index->damage_offset, &ends)) {
        const bool has_wrong_bit = wal_has_one_wrong_bit(w, &in_commit_field);
        bool has_ended = wal_marks_commit(w, ends), is_followed = false;
        unsigned commits = has_ended;
        for (enum wal_kind kind; commits < 2 && (kind = wal_next(w, &ours)) != WAL_END; commits += kind == WAL_COMMIT) {
            is_followed = is_followed || (has_ended && !wal_is_unused(w));
            has_ended = has_ended || wal_marks_commit(w, ours);
        }
        index->may_be_torn =
            commits < 2 && (is_followed || (has_wrong_bit && (ends || commits > 0 || in_commit_field)));
        index->is_damaged = commits >= 2 || index->may_be_torn;
    }
    free(w);
}

/* ---- The index ---- */

static int wal_compare_frames(const void *left, const void *right)
{
    const struct wal_frame *a = left, *b = right;
    if (a->page != b->page)
        return a->page < b->page ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Lists the frames in the order of the file, up to the last commit. */
static bool wal_list_frames(struct wal_walk *w, struct wal_index *index)
{
    size_t committed = 0;
    bool ours;
    for (uint64_t offset = WAL_HEAD_BYTES;; offset += WAL_FRAME_BYTES + VFS_PAGE_BYTES) {
        const enum wal_kind kind = wal_next(w, &ours);
        if (kind == WAL_END || (kind == WAL_OTHER && !index->is_damaged))
            break;
        if (!ours)
            continue;
        if (index->count == index->capacity && !ARRAY_GROW(index->items, index->capacity, 64))
            return false;
        index->items[index->count++] =
            (struct wal_frame){load_be32(w->frame), kind != WAL_OTHER, offset + WAL_FRAME_BYTES};
        if (load_be32(w->frame + 4) != 0 || kind == WAL_OTHER) /* the damage may have erased the end of a commit */
            committed = index->count;
    }
    index->count = committed;
    return true;
}

static bool wal_fill_index(FILE *file, struct wal_index *index)
{
    struct wal_walk *w = must_calloc(1, sizeof *w);
    w->file = file;
    rewind(file);
    bool has_head = wal_begin(w);
    if (!has_head && wal_recover_head(w)) {
        w->sum = wal_read_sum(w->head + 24);
        has_head = fseek(file, WAL_HEAD_BYTES, SEEK_SET) == 0;
    }
    index->has_head = has_head;
    const bool ok = !has_head || w->page_bytes != VFS_PAGE_BYTES || wal_list_frames(w, index);
    free(w);
    if (index->count > 0)
        qsort(index->items, index->count, sizeof *index->items, wal_compare_frames);
    return ok;
}

bool wal_read_index(FILE *file, struct wal_index *index)
{
    *index = (struct wal_index){0};
    wal_check(file, index);
    return wal_fill_index(file, index);
}

bool wal_revise_index(FILE *file, struct wal_index *index, bool is_damaged)
{
    index->is_damaged = is_damaged;
    index->may_be_torn = false;
    index->count = 0;
    return wal_fill_index(file, index);
}

size_t wal_count_up_to(const struct wal_index *index, uint32_t page)
{
    size_t low = 0, high = index->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (index->items[middle].page <= page)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}
