/* The patterns of crash reasons, and the table that counts them: see crash_groups.h. */
#include "actor/runtime/crash/crash_groups.h"

#include <assert.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor.h"
#include "base/util/alloc.h"
#include "base/util/utf8.h"

struct crash_groups {
    pthread_mutex_t lock;
    uint32_t count;
    struct crash_group *at[CRASH_GROUPS_MAX]; /* each group owns the bytes of its id */
};

/* ---- Patterns ---- */

static bool crash_is_word_part(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (unsigned char)c >= 128 || utf8_is_digit(c);
}

/* Returns the length of the word at text. A dash, dot or @ continues it, as in a UUID, a float or an address. */
static size_t crash_word_len(const char *text)
{
    size_t len = text[0] == '-' && utf8_is_digit(text[1]);
    while (crash_is_word_part(text[len]) ||
           (len > 0 && text[len] != '\0' && strchr("-.@", text[len]) != NULL && crash_is_word_part(text[len + 1])))
        len++;
    return len;
}

/* Whether a word is likely to vary between crashes: it has an @ or a digit. In an atom, a digit counts only at the
 * start or after an underscore, as in :user_17. */
static bool crash_word_varies(const char *word, size_t len, bool is_atom)
{
    for (size_t i = 0; i < len; i++)
        if (word[i] == '@' || (utf8_is_digit(word[i]) && (!is_atom || i == 0 || word[i - 1] == '_')))
            return true;
    return false;
}

/* Returns the length of the string that opens at text, with its quotes. The closing one may have been cut off. */
static size_t crash_string_len(const char *text)
{
    size_t len = 1;
    while (text[len] != '\0' && text[len] != '"')
        len += text[len] == '\\' && text[len + 1] != '\0' ? 2 : 1;
    return len + (text[len] == '"');
}

static bool crash_begins_with_id(const char *text, mesh_bytes id)
{
    return id.len > 0 && strnlen(text, id.len) == id.len && memcmp(text, id.data, id.len) == 0 &&
           crash_word_len(text) <= id.len && !crash_is_word_part(text[id.len]);
}

/* Appends "*", or merges it with a preceding "*, " so that a list of numbers gives one "*". Returns the new length. */
static size_t crash_put_wildcard(char *pattern, size_t len)
{
    if (len >= 3 && memcmp(pattern + len - 3, "*, ", 3) == 0)
        return len - 2;
    pattern[len] = '*';
    return len + 1;
}

void crash_pattern_of(const char *reason, mesh_bytes id, char pattern[CRASH_REASON_SIZE])
{
    size_t len = 0, string_end = 0;
    assert(strlen(reason) < CRASH_REASON_SIZE); /* the pattern is never longer than the reason */
    for (size_t at = 0, step; reason[at] != '\0'; at += step) {
        const char *text = reason + at;
        const bool in_string = at < string_end;
        bool varies;
        if (!in_string && text[0] == '"') {
            step = crash_string_len(text);
            string_end = at + step;
            varies = at > 0 && memchr(text, ' ', step) == NULL;
            step = varies ? step : 1;
        } else if (in_string && crash_begins_with_id(text, id)) {
            step = id.len;
            varies = true;
        } else {
            step = crash_word_len(text);
            varies = crash_word_varies(text, step, !in_string && at > 0 && text[-1] == ':');
            step += step == 0;
        }
        if (varies) {
            len = crash_put_wildcard(pattern, len);
        } else {
            memcpy(pattern + len, text, step);
            len += step;
        }
    }
    pattern[len] = '\0';
}

/* ---- The table; under the lock ---- */

static struct crash_group *crash_groups_find(struct crash_groups *groups, const struct module *module,
                                             const char *pattern)
{
    for (uint32_t i = 0; i < groups->count; i++)
        if (groups->at[i]->class->module == module && strcmp(groups->at[i]->pattern, pattern) == 0)
            return groups->at[i];
    return NULL;
}

/* Returns the group with the oldest last crash among a module's patterns, or among all groups if module is NULL. */
static struct crash_group *crash_groups_quietest(struct crash_groups *groups, const struct module *module,
                                                 uint32_t *count)
{
    struct crash_group *quietest = NULL;
    *count = 0;
    for (uint32_t i = 0; i < groups->count; i++) {
        struct crash_group *g = groups->at[i];
        if (module != NULL && (g->class->module != module || g->pattern[0] == '\0'))
            continue;
        ++*count;
        if (quietest == NULL || g->last_ns < quietest->last_ns)
            quietest = g;
    }
    return quietest;
}

/* Returns a new group or, if the table is full, the one whose last crash is oldest. NULL: out of memory. */
static struct crash_group *crash_groups_take_place(struct crash_groups *groups)
{
    uint32_t count;
    if (groups->count == CRASH_GROUPS_MAX)
        return crash_groups_quietest(groups, NULL, &count);
    struct crash_group *g = calloc(1, sizeof *g);
    if (g != NULL)
        groups->at[groups->count++] = g;
    return g;
}

static struct crash_group *crash_group_reset(struct crash_group *g, const char *pattern)
{
    if (g == NULL)
        return NULL;
    g->crashes = 0;
    memcpy(g->pattern, pattern, strlen(pattern) + 1);
    return g;
}

/* Returns the group that counts a pattern, or NULL without memory. The caller sets the class of a new one. */
static struct crash_group *crash_groups_choose(struct crash_groups *groups, const struct module *module,
                                               const char *pattern, uint64_t now_ns)
{
    uint32_t patterns;
    struct crash_group *g = crash_groups_find(groups, module, pattern);
    if (g != NULL)
        return g;
    g = crash_groups_quietest(groups, module, &patterns);
    if (patterns < CRASH_GROUPS_PER_MODULE)
        return crash_group_reset(crash_groups_take_place(groups), pattern);
    if (g->last_ns + CRASH_GROUP_QUIET_NS <= now_ns)
        return crash_group_reset(g, pattern);
    g = crash_groups_find(groups, module, "");
    return g != NULL ? g : crash_group_reset(crash_groups_take_place(groups), "");
}

struct crash_groups *crash_groups_create(void)
{
    struct crash_groups *groups = must_calloc(1, sizeof *groups);
    pthread_mutex_init(&groups->lock, NULL);
    return groups;
}

void crash_groups_destroy(struct crash_groups *groups)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        free((void *)groups->at[i]->id.data);
        free(groups->at[i]);
    }
    pthread_mutex_destroy(&groups->lock);
    free(groups);
}

void crash_groups_note(struct crash_groups *groups, const struct class *class, mesh_bytes id, const char *reason,
                       uint64_t now_ns)
{
    char pattern[CRASH_REASON_SIZE];
    crash_pattern_of(reason, id, pattern);
    void *copy = malloc(id.len + 1); // NOLINT(clang-analyzer-optin.portability.UnixAPI): no id has SIZE_MAX bytes
    if (copy == NULL)
        return;
    memcpy(copy, id.data, id.len);
    pthread_mutex_lock(&groups->lock);
    struct crash_group *g = crash_groups_choose(groups, class->module, pattern, now_ns);
    void *unused = g != NULL ? (void *)g->id.data : copy;
    if (g != NULL) {
        g->crashes++;
        g->class = class;
        g->last_ns = now_ns;
        g->id = (mesh_bytes){copy, id.len};
        memcpy(g->reason, reason, strlen(reason) + 1);
    }
    pthread_mutex_unlock(&groups->lock);
    free(unused);
}

void crash_groups_each(struct crash_groups *groups, void (*visit)(void *context, const struct crash_group *group),
                       void *context)
{
    pthread_mutex_lock(&groups->lock);
    for (uint32_t i = 0; i < groups->count; i++)
        visit(context, groups->at[i]);
    pthread_mutex_unlock(&groups->lock);
}
