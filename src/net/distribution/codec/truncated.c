/* Repair of a truncated message. Only a prefix of an oversized message is kept, which nearly always identifies the
 * caller. This turns the prefix into a valid control tuple and message: missing, truncated or too deep elements become
 * a placeholder atom, and maps lose their missing keys. The normal parsers can then find the caller to notify.
 *
 * It descends past the complete elements to the truncated one, then closes every open container. */
#include "net/distribution/codec/truncated.h"

#include <mesh/error.h>

#include "base/term/head.h"

enum { TRUNCATED_LEVELS = 8, TRUNCATED_CHILDREN = 64 }; /* deeper or wider terms are replaced as a whole */

/* A container with missing elements. */
struct truncated_level {
    const uint8_t *at; /* the container's first byte */
    bool is_map;
    uint32_t count; /* the container's size as encoded; a map counts pairs */
    uint64_t left;  /* the missing elements, not counting a partial one that has its own truncated_level */
};

struct truncated_levels {
    struct truncated_level list[TRUNCATED_LEVELS];
    size_t count;
};

/* Whether the next element of a level is a map's key. */
static bool truncated_is_at_key(const struct truncated_level *level)
{
    return level != NULL && level->is_map && level->left % 2 == 0;
}

/* Advances *at past the next element of a level, unless it is truncated or could make the repaired term too deep. */
static bool truncated_skip_intact(const struct truncated_level *level, const uint8_t **at, const uint8_t *end)
{
    const mesh_limits limits = {.depth = truncated_is_at_key(level) ? MESH_TERM_MAX_KEY_MAPS
                                                                    : MESH_TERM_MAX_DEPTH - TRUNCATED_LEVELS};
    const uint8_t *next = *at;
    if (head_skip(&next, end) != MESH_OK || mesh_term_check(*at, (size_t)(next - *at), &limits, NULL) == MESH_ETOOBIG)
        return false;
    *at = next;
    return true;
}

/* Advances *at past intact elements. Returns true if it has entered a truncated container as a new level. */
static bool truncated_descend(struct truncated_levels *levels, const uint8_t **at, const uint8_t *end)
{
    struct head h;
    struct truncated_level *level = levels->count > 0 ? &levels->list[levels->count - 1] : NULL;
    while (level != NULL && level->left > 0 && truncated_skip_intact(level, at, end))
        level->left--;
    if (level != NULL && level->left == 0) /* nothing is missing */
        return false;
    if (levels->count == TRUNCATED_LEVELS || head_read(*at, end, &h) != MESH_OK || head_children(&h) == 0 ||
        head_children(&h) > TRUNCATED_CHILDREN || truncated_is_at_key(level))
        return false;
    if (level != NULL)
        level->left--;
    levels->list[levels->count++] = (struct truncated_level){
        .at = *at, .is_map = h.type == MESH_TYPE_MAP, .count = h.count, .left = head_children(&h)};
    *at = h.next;
    return true;
}

/* Completes a container at the end of out, whose first byte is at offset `start`. */
static int truncated_close(const struct truncated_level *level, size_t start, const char *atom, mesh_buf *out)
{
    uint64_t atoms = level->is_map ? level->left % 2 : level->left; /* a key without its value gets a placeholder */
    int rc = MESH_OK;
    if (level->is_map)
        store_be32(out->data + start + 1, level->count - (uint32_t)(level->left / 2));
    for (; atoms > 0 && rc == MESH_OK; atoms--)
        rc = mesh_put_atom(out, mesh_str(atom));
    return rc;
}

int truncated_repair(mesh_bytes prefix, const char *atom, mesh_buf *out)
{
    const uint8_t *data = prefix.data, *end = data + prefix.len, *at = data;
    struct truncated_levels levels = {.count = 0};
    if (prefix.len == 0 || head_skip(&at, end) != MESH_OK)
        return MESH_EBADTERM;
    at += at < end && *at == TAG_VERSION; /* a node without fragments repeats the version byte */
    while (truncated_descend(&levels, &at, end))
        ;
    const size_t before = out->len;
    int rc = mesh_buf_append(out, data, (size_t)(at - data));
    if (rc == MESH_OK && levels.count == 0)
        rc = mesh_put_atom(out, mesh_str(atom));
    while (levels.count > 0 && rc == MESH_OK) {
        const struct truncated_level *level = &levels.list[--levels.count];
        rc = truncated_close(level, before + (size_t)(level->at - data), atom, out);
    }
    return rc;
}
