/* Reading, reloading and checking of bearer tokens.
 *
 * A file that is being written may hold the beginning of a token, which would be easy to guess. A change therefore has
 * to settle first, and a last line that lacks its newline is refused if it looks like part of a token. */
#include "gateway/http/tokens.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/util/alloc.h"
#include "base/util/container_of.h"
#include "base/util/reason.h"
#include "base/util/utf8.h"

enum { TOKENS_GUESSABLE_LENGTH = 16 };

/* One token. Its text is padded with zeros, so that comparing all bytes compares the length too. */
struct tokens_entry {
    char text[TOKENS_LENGTH_MAX + 1];
    char indented[TOKENS_LENGTH_MAX + 1]; /* the token with its leading spaces, for clients that send the whole line */
};

struct tokens_set {
    struct tokens_entry entries[TOKENS_MAX];
    size_t count;
    bool unterminated; /* the file ends with the last token's last character */
};

struct tokens {
    pthread_mutex_t lock; /* a leaf lock; guards changes of `current` against tokens_accept */
    struct tokens_set current;
    struct secret_file file; /* the file of the tokens; zeroed if they came from tokens_parse */
};

static void tokens_wipe(void *memory, size_t size)
{
    explicit_bzero(memory, size);
    free(memory);
}

/* ---- Parsing ---- */

static bool tokens_is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Adds the token in the characters from `begin` to `end`, if there is one. */
static bool tokens_add_line(struct tokens_set *set, mesh_bytes file, size_t begin, size_t end, mesh_reason *reason)
{
    const char *text = file.data;
    size_t from = begin;
    while (from < end && tokens_is_blank(text[from]))
        from++;
    while (end > from && tokens_is_blank(text[end - 1]))
        end--;
    if (from == end)
        return true;
    if (end - from > TOKENS_LENGTH_MAX)
        return reason_fail(reason, "expected a token of at most %d characters, got %zu", TOKENS_LENGTH_MAX, end - from);
    if (set->count == TOKENS_MAX)
        return reason_fail(reason, "expected at most %d tokens", TOKENS_MAX);
    struct tokens_entry *entry = &set->entries[set->count++];
    for (size_t i = from; i < end; i++)
        if (text[i] < ' ' || text[i] > '~')
            return reason_fail(reason, "expected printable ASCII as the token, got another character in column %zu",
                               i - begin + 1);
    memcpy(entry->text, text + from, end - from);
    const size_t indent = end - begin <= TOKENS_LENGTH_MAX ? from - begin : 0;
    memset(entry->indented, ' ', indent);
    memcpy(entry->indented + indent, entry->text, end - from);
    set->unterminated = end == file.len;
    return true;
}

/* Whether the set seems to contain a comment. A single token may begin with #. Among several tokens, such a line is
 * more likely a comment or a revoked token, and must not be accepted. */
static bool tokens_has_comment(const struct tokens_set *set)
{
    return set->count > 1 && (set->entries[0].text[0] == '#' || set->entries[set->count - 1].text[0] == '#');
}

/* Fills a zeroed set. On failure, *line is where the fault was noticed. */
static bool tokens_parse_set(mesh_bytes file, struct tokens_set *set, size_t *line, mesh_reason *reason)
{
    size_t begin = 0;
    *line = 1;
    if (!utf8_take_text(&file, line))
        return reason_fail(reason, UTF8_REFUSAL);
    for (size_t i = 0; i <= file.len; i++) {
        const int c = i < file.len ? ((const uint8_t *)file.data)[i] : '\n';
        if (c != '\n' && c != '\r')
            continue;
        if (!tokens_add_line(set, file, begin, i, reason))
            return false;
        if (tokens_has_comment(set)) {
            *line = set->entries[0].text[0] == '#' ? 1 : *line;
            return reason_fail(reason, "expected only tokens, got a line that begins with #; delete it");
        }
        *line += c == '\n';
        begin = i + 1;
    }
    *line = 1;
    return set->count > 0 || reason_fail(reason, "expected a token, got an empty file");
}

/* ---- Reading ---- */

/* Whether a new set seems to end in the middle of a token. That is so if its last token is a prefix of a token in use,
 * or if it is short enough to guess and at most half as long as every token in use. */
static bool tokens_is_cut(const struct tokens_set *set, const struct tokens_set *current)
{
    const char *last = set->entries[set->count - 1].text;
    const size_t len = strlen(last);
    bool begins = false, equals = false, is_short = len <= TOKENS_GUESSABLE_LENGTH;
    for (size_t i = 0; i < current->count; i++) {
        begins |= strncmp(current->entries[i].text, last, len) == 0;
        equals |= strcmp(current->entries[i].text, last) == 0;
        is_short &= 2 * len <= strlen(current->entries[i].text);
    }
    return set->unterminated && (begins || is_short) && !equals;
}

/* Fills a zeroed set from the last reading of the file. */
static bool tokens_read_set(const struct tokens *tokens, struct tokens_set *set, mesh_reason *reason)
{
    const struct secret_file *file = &tokens->file;
    size_t line;
    if (!secret_reading_is_private(file->last, reason))
        return false;
    if (!tokens_parse_set((mesh_bytes){file->last->bytes, file->last->len}, set, &line, reason))
        return reason_fail(reason, "%.300s:%zu: %.180s", file->path, line, reason->text);
    if (tokens->current.count > 0 && tokens_is_cut(set, &tokens->current))
        return reason_fail(reason,
                           "%s: seems to end in the middle of a token; if the file is complete, end it with a newline",
                           file->path);
    return true;
}

static bool tokens_adopt(struct secret_file *file, mesh_reason *reason)
{
    struct tokens *tokens = container_of(file, struct tokens, file);
    struct tokens_set *set = must_calloc(1, sizeof *set);
    const bool is_valid = tokens_read_set(tokens, set, reason);
    if (is_valid) {
        pthread_mutex_lock(&tokens->lock);
        tokens->current = *set;
        pthread_mutex_unlock(&tokens->lock);
    }
    tokens_wipe(set, sizeof *set);
    return is_valid;
}

static struct tokens *tokens_create(void)
{
    struct tokens *tokens = must_calloc(1, sizeof *tokens);
    pthread_mutex_init(&tokens->lock, NULL);
    return tokens;
}

struct tokens *tokens_open(const char *path, mesh_reason *reason)
{
    struct tokens *tokens = tokens_create();
    secret_file_init(&tokens->file, path);
    if (tokens_adopt(&tokens->file, reason))
        return tokens;
    tokens_destroy(tokens);
    return NULL;
}

struct tokens *tokens_parse(mesh_bytes text, mesh_reason *reason)
{
    struct tokens *tokens = tokens_create();
    size_t line;
    if (tokens_parse_set(text, &tokens->current, &line, reason))
        return tokens;
    tokens_destroy(tokens);
    return NULL;
}

void tokens_destroy(struct tokens *tokens)
{
    if (tokens == NULL)
        return;
    pthread_mutex_destroy(&tokens->lock);
    secret_file_fini(&tokens->file);
    tokens_wipe(tokens, sizeof *tokens);
}

size_t tokens_count(const struct tokens *tokens)
{
    return tokens->current.count;
}

enum secret_change tokens_refresh(struct tokens *tokens, uint64_t now_ms, mesh_reason *reason)
{
    return tokens->file.path != NULL ? secret_file_refresh(&tokens->file, now_ms, tokens_adopt, reason)
                                     : SECRET_UNCHANGED;
}

/* ---- Checking ---- */

/* Returns 1 or 0, in constant time. */
static unsigned tokens_equal(const char a[TOKENS_LENGTH_MAX + 1], const char b[TOKENS_LENGTH_MAX + 1])
{
    unsigned char differs = 0;
    for (size_t i = 0; i <= TOKENS_LENGTH_MAX; i++)
        differs |= (unsigned char)(a[i] ^ b[i]);
    return differs == 0;
}

bool tokens_accept(struct tokens *tokens, const char *authorization)
{
    static const char scheme[] = "Bearer ";
    char given[TOKENS_LENGTH_MAX + 1] = "";
    unsigned matches = 0;
    if (authorization == NULL || strncasecmp(authorization, scheme, sizeof scheme - 1) != 0)
        return false;
    const char *token = authorization + sizeof scheme - 1;
    size_t len = strlen(token);
    while (len > 0 && tokens_is_blank(token[len - 1]))
        len--;
    if (len > TOKENS_LENGTH_MAX)
        return false;
    memcpy(given, token, len);
    given[len] = '\0';
    pthread_mutex_lock(&tokens->lock);
    for (size_t i = 0; i < tokens->current.count; i++) {
        const struct tokens_entry *entry = &tokens->current.entries[i];
        matches += tokens_equal(given, entry->text) + tokens_equal(given, entry->indented);
    }
    pthread_mutex_unlock(&tokens->lock);
    return matches > 0;
}
