/* Lexical rules for atoms, following Elixir's Macro.inspect_atom and tokenizer. */
#include "base/term/text/name.h"

#include "base/util/utf8.h"

static bool term_name_is_lower(char c)
{
    return (c >= 'a' && c <= 'z') || c == '_';
}

static bool term_name_is_upper(char c)
{
    return c >= 'A' && c <= 'Z';
}

static bool term_name_is_beyond_ascii(char c)
{
    return (c & 0x80) != 0;
}

static bool term_name_is_letter(char c)
{
    return term_name_is_lower(c) || term_name_is_upper(c) || term_name_is_beyond_ascii(c);
}

size_t name_identifier(const char *text, size_t len)
{
    if (len == 0 || !term_name_is_letter(text[0]))
        return 0;
    size_t n = 1;
    while (n < len && (term_name_is_letter(text[n]) || utf8_is_digit(text[n]) || text[n] == '@'))
        n++;
    if (n < len && (text[n] == '?' || text[n] == '!'))
        n++;
    return n;
}

size_t name_alias(const char *text, size_t len)
{
    size_t n = 0;
    do {
        size_t part = n + (n > 0);
        if (part >= len || !term_name_is_upper(text[part]))
            return n;
        for (n = part + 1;
             n < len && (term_name_is_upper(text[n]) || term_name_is_lower(text[n]) || utf8_is_digit(text[n]));)
            n++;
    } while (n < len && text[n] == '.');
    return n;
}

size_t name_operator(const char *text, size_t len)
{
    static const char *const operators[] = {
        "..//", "<<>>", "!==", "%{}", "&&&", "+++", "---", "...", "<<<", "<<~", "<~>", "===", ">>>", "|||", "~>>", "!=",
        "&&",   "**",   "++",  "--",  "->",  "..",  "<-",  "<=",  "<>",  "<~",  "==",  "=~",  ">=",  "|>",  "||",  "~>",
        "\\\\", "{}",   "!",   "%",   "&",   "*",   "+",   "-",   ".",   "/",   "<",   "=",   ">",   "@",   "^",   "|",
    };
    for (size_t i = 0; len > 0 && i < sizeof operators / sizeof *operators; i++) {
        if (operators[i][0] != text[0])
            continue;
        size_t n = strlen(operators[i]);
        if (n <= len && memcmp(text, operators[i], n) == 0)
            return n;
    }
    return 0;
}

bool name_is_module(mesh_bytes name)
{
    return name.len >= 7 && memcmp(name.data, "Elixir.", 7) == 0;
}

mesh_bytes name_without_elixir(mesh_bytes name)
{
    return name.len > 7 && name_is_module(name) ? (mesh_bytes){(const char *)name.data + 7, name.len - 7} : name;
}

/* Elixir quotes names that mix scripts, because they are confusable. Latin and Chinese characters combine with Japanese
 * or with Korean, but not with both. */
enum {
    SCRIPT_JAPANESE = 1,
    SCRIPT_KOREAN = 2,
    SCRIPT_LATIN = SCRIPT_JAPANESE | SCRIPT_KOREAN,
    SCRIPT_CHINESE = SCRIPT_LATIN,
    SCRIPT_GREEK = 4,
    SCRIPT_CYRILLIC = 8,
    SCRIPT_ANY = 15
};

/* Returns the writing systems that a character of an identifier belongs to, as flags. Returns 0 for an unknown one, and
 * for a character that makes Elixir quote the atom (rare and obsolete letters, symbols, combining accents). */
static unsigned term_name_scripts_of(uint32_t c)
{
    static const struct {
        uint16_t first, last, scripts;
    } letters[] = {
        {0xC0, 0xD6, SCRIPT_LATIN},        {0xD8, 0xF6, SCRIPT_LATIN},        {0xF8, 0x131, SCRIPT_LATIN},
        {0x134, 0x13E, SCRIPT_LATIN},      {0x141, 0x148, SCRIPT_LATIN},      {0x14A, 0x17E, SCRIPT_LATIN},
        {0x18F, 0x18F, SCRIPT_LATIN},      {0x1A0, 0x1A1, SCRIPT_LATIN},      {0x1AF, 0x1B0, SCRIPT_LATIN},
        {0x1CD, 0x1DC, SCRIPT_LATIN},      {0x1DE, 0x1E3, SCRIPT_LATIN},      {0x1E6, 0x1F0, SCRIPT_LATIN},
        {0x1F4, 0x1F5, SCRIPT_LATIN},      {0x1F8, 0x21B, SCRIPT_LATIN},      {0x21E, 0x21F, SCRIPT_LATIN},
        {0x226, 0x233, SCRIPT_LATIN},      {0x259, 0x259, SCRIPT_LATIN},      {0x1E00, 0x1E99, SCRIPT_LATIN},
        {0x1E9E, 0x1E9E, SCRIPT_LATIN},    {0x1EA0, 0x1EF9, SCRIPT_LATIN},    {0x386, 0x386, SCRIPT_GREEK},
        {0x388, 0x38A, SCRIPT_GREEK},      {0x38C, 0x38C, SCRIPT_GREEK},      {0x38E, 0x3A1, SCRIPT_GREEK},
        {0x3A3, 0x3BB, SCRIPT_GREEK},      {0x3BC, 0x3BC, SCRIPT_ANY},        {0x3BD, 0x3CE, SCRIPT_GREEK},
        {0x400, 0x45F, SCRIPT_CYRILLIC},   {0x48A, 0x4FF, SCRIPT_CYRILLIC},   {0x510, 0x529, SCRIPT_CYRILLIC},
        {0x52E, 0x52F, SCRIPT_CYRILLIC},   {0x3041, 0x3096, SCRIPT_JAPANESE}, {0x30A1, 0x30FA, SCRIPT_JAPANESE},
        {0x30FC, 0x30FE, SCRIPT_JAPANESE}, {0xAC00, 0xD7A3, SCRIPT_KOREAN},   {0x3005, 0x3007, SCRIPT_CHINESE},
        {0x3400, 0x4DBF, SCRIPT_CHINESE},  {0x4E00, 0x9FFF, SCRIPT_CHINESE},
    };
    if (c < 0x80)
        return term_name_is_letter((char)c) && c != '_' ? SCRIPT_LATIN : SCRIPT_ANY;
    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++)
        if (c >= letters[i].first && c <= letters[i].last)
            return letters[i].scripts;
    return 0;
}

static bool term_name_is_of_one_script(mesh_bytes name)
{
    unsigned scripts = SCRIPT_ANY;
    uint32_t c;
    for (size_t i = 0, n; i < name.len; i += n) {
        n = utf8_read((const uint8_t *)name.data + i, name.len - i, &c);
        if (n == 0)
            return false;
        scripts &= term_name_scripts_of(c);
    }
    return scripts != 0;
}

enum name_kind name_kind_of(mesh_bytes name)
{
    const char *text = name.data;
    if (name.len == 6 && memcmp(text, "Elixir", 6) == 0)
        return NAME_ALIAS;
    if (name_is_module(name))
        return name_alias(text + 7, name.len - 7) == name.len - 7 && name.len > 7 ? NAME_ALIAS : NAME_QUOTED;
    if (name.len == 0)
        return NAME_QUOTED;
    if (name_identifier(text, name.len) == name.len)
        return term_name_is_of_one_script(name) ? NAME_PLAIN : NAME_QUOTED;
    return name_operator(text, name.len) == name.len ? NAME_PLAIN : NAME_QUOTED;
}
