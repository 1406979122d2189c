/* Finds where a secret may begin in a user's text. See secrets.h. */
#include "cli/text/secrets.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

size_t secrets_visible_in_url(const char *text, size_t len)
{
    const char *scheme = memmem(text, len, "://", 3), *end = text + len;
    if (scheme == NULL)
        return len;
    const char *at = scheme + 3;
    if (memchr(at, '@', (size_t)(end - at)) != NULL)
        return (size_t)(at - text);
    while (at < end && *at != '?' && *at != '#')
        at++;
    return (size_t)(at - text) + (at < end);
}

size_t secrets_visible_before_path(const char *text, size_t len)
{
    const size_t visible = secrets_visible_in_url(text, len);
    const char *scheme = memmem(text, visible, "://", 3);
    const char *path = scheme != NULL ? memchr(scheme + 3, '/', (size_t)(text + visible - scheme - 3)) : NULL;
    return path != NULL ? (size_t)(path - text) + 1 : visible;
}

static bool secrets_is_in_word(char c)
{
    return isalnum((unsigned char)c) || c == '_' || c == '-' || c == '%';
}

/* Parts of words are matched, to find sslpassword and x-api-key. A percent sign may encode any letter. */
static bool secrets_is_keyword(const char *word, size_t len)
{
    static const char *const parts[] = {"pass", "pwd", "secret", "cookie", "token", "header", "key", "auth", "bearer"};
    for (size_t at = 0; at < len; at++) {
        if (word[at] == '%' && at + 2 < len)
            return true;
        for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
            if (strlen(parts[i]) <= len - at && strncasecmp(word + at, parts[i], strlen(parts[i])) == 0)
                return true;
    }
    return false;
}

size_t secrets_visible(const char *text, size_t len)
{
    size_t visible = secrets_visible_before_path(text, len);
    for (size_t at = 0, word = 0; at < visible; at++) {
        if (secrets_is_in_word(text[at]))
            continue;
        if (text[at] != '.' && text[at] != '/' && secrets_is_keyword(text + word, at - word))
            visible = at + 1;
        word = at + 1;
    }
    return visible;
}

size_t secrets_visible_in_value(const char *value)
{
    const size_t len = strlen(value);
    const bool is_address = secrets_visible_before_path(value, len) < len || strstr(value, "password=") != NULL;
    return is_address ? secrets_visible(value, len) : len;
}

static struct quoted secrets_quote_part(const char *text, size_t len, size_t visible)
{
    struct quoted quote;
    text_quote(text, visible, quote.text, sizeof quote.text - (visible < len ? strlen(SECRETS_HIDDEN) : 0));
    if (visible < len)
        (void)stpcpy(strrchr(quote.text, '"'), SECRETS_HIDDEN "\"");
    return quote;
}

struct quoted secrets_quote(const char *text, size_t len)
{
    return secrets_quote_part(text, len, secrets_visible(text, len));
}

struct quoted secrets_quote_value(const char *value)
{
    return secrets_quote_part(value, strlen(value), secrets_visible_in_value(value));
}

bool secrets_is_private_url(const char *text)
{
    const size_t len = strlen(text);
    if (strstr(text, " password=") != NULL) /* the other form of a PostgreSQL address */
        return true;
    return strncmp(text + strcspn(text, ":/"), "://", 3) == 0 && secrets_visible_in_url(text, len) < len;
}
