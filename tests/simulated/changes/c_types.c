/* Versions of a few C structs, for the matrix of changes. */
#include "simulated/changes/c_types.h"

#include <stdio.h>
#include <string.h>

mesh_arg c_type_arg(const struct c_type *type, void *value)
{
    return mesh_struct(type->fields, value);
}

static void c_add_word(char *words, const char *word)
{
    const size_t len = strlen(words);
    snprintf(words + len, C_TYPE_BYTES - len, "%s ", word != NULL ? word : "none");
}

static void c_add_number(char *words, const char *label, long double number)
{
    char word[48];
    snprintf(word, sizeof word, "%s%.21Lg", label, number);
    if (number < 0 || number > 0)
        c_add_word(words, word);
}

static void c_add_list(char *words, const int *list, int count)
{
    for (int i = 0; i < count; i++)
        c_add_number(words, (const char[]){(char)('0' + i), ':', '\0'}, list[i]);
}

// clang-format off
#define WORD(word) c_add_word(words, word)
#define NUMBER(number) c_add_number(words, "", (long double)(number))
#define LIST(...) __VA_ARGS__

/* Defines c_NAME and the struct NAME. The members, rows and meaning are in parentheses, and the samples follow. */
#define C_TYPE(name, members, rows, means, ...)                                                                        \
    typedef struct { LIST members } name;                                                                              \
    typedef struct { name value; } name##_field;                                                                       \
    typedef struct { name##_field inner; } name##_nested;                                                              \
    static const mesh_field name##_rows[] = {LIST rows, {0}};                                                          \
    static const mesh_field name##_field_rows[] = {MESH_STRUCT(name##_field, value, name##_rows), {0}};                \
    static const mesh_field name##_nested_rows[] = {MESH_STRUCT(name##_nested, inner, name##_field_rows), {0}};        \
    static const mesh_method name##_methods[] = {MESH_METHOD("take", name##_rows, NULL), {0}};                         \
    static const name name##_samples[] = {__VA_ARGS__};                                                                \
    static void name##_meaning(const void *value, char *words) { const name *v = value; LIST means; }                  \
    const struct c_type c_##name = {name##_rows, name##_field_rows, name##_nested_rows, name##_methods, name##_samples,\
                                    sizeof(name), sizeof name##_samples / sizeof(name), name##_meaning}

/* ---- A wallet, whose members change their types ---- */

#define WALLET(name, members, ...)                                                                                     \
    C_TYPE(name, members, (MESH_FIELD(name, coins), MESH_FIELD(name, owner)), (NUMBER(v->coins), WORD(v->owner)),      \
           __VA_ARGS__)

static char c_ada[] = "ada", c_long_text[] = "a-name-of-more-than-sixteen-bytes";

WALLET(wallet,     (int32_t coins; char *owner;),    {INT32_MIN, c_ada}, {INT32_MAX, c_long_text}, {500, NULL});
WALLET(reordered,  (char *owner; int32_t coins;),    {c_ada, -500});
WALLET(wider,      (int64_t coins; char *owner;),    {500, c_ada}, {INT64_MAX, c_ada});
WALLET(natural,    (uint32_t coins; char *owner;),   {500, c_ada}, {UINT32_MAX, c_ada});
WALLET(fractional, (double coins; char *owner;),     {500, c_ada}, {0.1, c_ada}, {1234567.89, c_ada});
WALLET(single,     (float coins; char *owner;),      {500, c_ada}, {0.1F, c_ada});
WALLET(short_name, (int32_t coins; char owner[4];),  {500, "ada"});
WALLET(long_name,  (int32_t coins; char owner[16];), {500, "ada"}, {500, "fifteen-letters"});

/* ---- Wallets whose members are added, renamed or removed ---- */

C_TYPE(with_level, (int32_t coins; char *owner; int level;),
       (MESH_FIELD(with_level, coins), MESH_FIELD(with_level, owner), MESH_FIELD(with_level, level)),
       (NUMBER(v->coins), WORD(v->owner), NUMBER(v->level)), {500, c_ada, 7});

C_TYPE(gold, (int32_t gold; char *owner;),
       (MESH_FIELD(gold, gold), MESH_FIELD(gold, owner)),
       (NUMBER(v->gold), WORD(v->owner)), {500, c_ada});

C_TYPE(gold_renamed, (int32_t gold; char *owner;),
       (MESH_FIELD(gold_renamed, gold), MESH_RENAMED("coins"), MESH_FIELD(gold_renamed, owner)),
       (NUMBER(v->gold), WORD(v->owner)), {500, c_ada});

C_TYPE(dropped, (char *owner;),
       (MESH_DROPPED("coins"), MESH_FIELD(dropped, owner)),
       (WORD(v->owner)), {c_ada});

C_TYPE(with_rest, (int32_t coins; mesh_term rest;),
       (MESH_FIELD(with_rest, coins), MESH_REST(with_rest, rest)),
       (NUMBER(v->coins)), {.coins = 500});

C_TYPE(with_rest_and_level, (int32_t coins; int level; mesh_term rest;),
       (MESH_FIELD(with_rest_and_level, coins), MESH_FIELD(with_rest_and_level, level),
        MESH_REST(with_rest_and_level, rest)),
       (NUMBER(v->coins), NUMBER(v->level)), {.coins = 500, .level = 7});

static int c_coins_to_cents(void *object, mesh_term value);

C_TYPE(converted, (int64_t cents; char *owner;),
       (MESH_FIELD(converted, cents), MESH_CONVERT("coins", c_coins_to_cents), MESH_FIELD(converted, owner)),
       (NUMBER((long double)v->cents / 100), WORD(v->owner)), {50000, c_ada});

static int c_coins_to_cents(void *object, mesh_term value)
{
    int64_t coins = 0;
    const int error = mesh_match(value, "~i", &coins);
    ((converted *)object)->cents += coins * 100;
    return error;
}

/* ---- Enums and arrays ---- */

#define ORDER(name, names, meanings, ...)                                                                              \
    C_TYPE(name, (int state;), (MESH_ENUM(name, state, names)), (WORD((meanings)[v->state])), __VA_ARGS__)

static const char *const c_states[] = {"open", "paid"};
static const char *const c_states_renumbered[] = {"paid", NULL, "open"};
static const char *const c_states_with_lost[] = {"open", "paid", "lost"};
static const char *const c_states_settled[] = {"open", "settled"};

ORDER(order,            c_states,            c_states,            {0}, {1});
ORDER(order_renumbered, c_states_renumbered, c_states_renumbered, {0}, {2});
ORDER(order_with_lost,  c_states_with_lost,  c_states_with_lost,  {1}, {2});
ORDER(order_settled,    c_states_settled,    c_states,            {0}, {1});

#define SCORES(name, capacity, ...)                                                                                    \
    C_TYPE(name, (int count; int scores[capacity];), (MESH_ARRAY(name, scores, count)),                                \
           (c_add_list(words, v->scores, v->count)), __VA_ARGS__)

SCORES(two_scores,   2, {0, {0}}, {2, {4, -5}});
SCORES(three_scores, 3, {1, {4}}, {3, {4, 5, 6}});
// clang-format on
