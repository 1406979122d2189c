/* The kinds of records, and their layout in rows. The rows' formats belong to the files that each entry names. */
#include <mesh/call.h>
#include <mesh/fetch.h>
#include <mesh/node.h>
#include <mesh/trace.h>

#include "actor/durable/delivery/fetch_record.h"
#include "actor/durable/delivery/letter_rows.h"
#include "actor/durable/posts/posts_rows.h"
#include "actor/durable/rows.h"
#include "node/dump/records.h"
#include "store/tables.h"

#define RECORDS_VERSION                                                                                                \
    {                                                                                                                  \
        "version", RECORDS_NUMBER, RECORDS_IN_VERSION, RECORDS_DEFAULTED, .min = 1, .max = INT64_MAX, .otherwise = 1   \
    }
#define RECORDS_DUE(name, presence, lowest)                                                                            \
    {                                                                                                                  \
        name, RECORDS_NUMBER, RECORDS_IN_DUE, presence, .min = (lowest), .max = INT64_MAX, .otherwise = (lowest)       \
    }
#define RECORDS_COUNT(name, highest)                                                                                   \
    {                                                                                                                  \
        name, RECORDS_NUMBER, RECORDS_IN_TUPLE, RECORDS_DEFAULTED, .max = (highest)                                    \
    }
#define RECORDS_TABLE_NAME(name, has_nul)                                                                              \
    {                                                                                                                  \
        name, RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = STORE_TABLE_NAME_MAX, .is_text = (has_nul),             \
                                              .is_utf8 = true                                                          \
    }
#define RECORDS_NAME_MAX (MESH_NAME_SIZE - 1)

const struct records_kind records_kinds[] = {
    {"stateless", STORE_STATE, .has_no_value = true, .members = {RECORDS_VERSION}},
    {"state", STORE_STATE,
     .members = {RECORDS_VERSION,
                 RECORDS_DUE("saved_ms", RECORDS_DEFAULTED, 0),
                 {"state", RECORDS_SNAPSHOT, .place = RECORDS_IN_VALUE}}},
    {"raw_state", STORE_STATE, .is_raw = true,
     .members = {RECORDS_VERSION,
                 RECORDS_DUE("saved_ms", RECORDS_DEFAULTED, 0),
                 {"value", RECORDS_BYTES, .place = RECORDS_IN_VALUE}}},

    /* actor/durable/posts/posts_rows.h */
    {"post", STORE_POST,
     .members = {{"number", RECORDS_NUMBER, RECORDS_IN_NAME, .min = 1},
                 {"to_capability", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_module", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_id", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = MESH_ID_MAX},
                 RECORDS_COUNT("crashes", UINT32_MAX),
                 {"payload", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"init_arg", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"trace", RECORDS_BYTES, RECORDS_IN_TUPLE, RECORDS_OPTIONAL, .len = sizeof(mesh_trace)},
                 RECORDS_DUE("due_ms", RECORDS_DEFAULTED, STORE_DUE_AT_ONCE)}},
    {"saved_cast", STORE_POST,
     .members = {{"number", RECORDS_NUMBER, RECORDS_IN_NAME, .min = POSTS_CASTS + 1, .max = POSTS_RESERVED},
                 {"stream", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1},
                 {"to_capability", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_module", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_id", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = MESH_ID_MAX},
                 {"payload", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"init_arg", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"trace", RECORDS_BYTES, RECORDS_IN_TUPLE, RECORDS_OPTIONAL, .len = sizeof(mesh_trace)},
                 RECORDS_DUE("due_ms", RECORDS_DEFAULTED, STORE_DUE_AT_ONCE)}},
    {"reserved_post", STORE_POST,
     .members = {{"number", RECORDS_NUMBER, RECORDS_IN_NAME, .min = POSTS_RESERVED + 1},
                 {"to_capability", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_module", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"to_id", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1, .max = MESH_ID_MAX},
                 RECORDS_COUNT("crashes", UINT32_MAX),
                 {"payload", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"init_arg", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"tag", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1},
                 RECORDS_COUNT("nonce", 0),
                 RECORDS_COUNT("returned", LETTER_DROPPED),
                 {"trace", RECORDS_BYTES, RECORDS_IN_TUPLE, RECORDS_OPTIONAL, .len = sizeof(mesh_trace)},
                 RECORDS_DUE("due_ms", RECORDS_DEFAULTED, STORE_DUE_AT_ONCE)}},

    /* actor/durable/posts/posts_rows.c */
    {"sent", STORE_MARK,
     .members = {{"number", RECORDS_NUMBER, .place = RECORDS_IN_VALUE},
                 {"refused", RECORDS_BOOL, RECORDS_IN_VALUE, .presence = RECORDS_DEFAULTED}}},
    {"mark", STORE_MARK,
     .members = {{"from_capability", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = RECORDS_NAME_MAX,
                  .is_text = true},
                 {"from_module", RECORDS_BYTES, RECORDS_IN_NAME, .max = RECORDS_NAME_MAX, .is_text = true},
                 {"from_id", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = MESH_ID_MAX},
                 {"number", RECORDS_NUMBER, .place = RECORDS_IN_VALUE},
                 {"refused", RECORDS_BOOL, RECORDS_IN_VALUE, .presence = RECORDS_DEFAULTED}}},

    /* actor/durable/rows.h and actor/durable/delivery/reminders.c */
    {"anchor", STORE_REMINDER, .only_row = &rows_anchor},
    {"cron_reminder", STORE_CRON,
     .members = {{"name", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = RECORDS_NAME_MAX, .is_utf8 = true},
                 RECORDS_DUE("at_ms", RECORDS_REQUIRED, 1),
                 {"schedule", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED}}},
    {"reminder", STORE_REMINDER,
     .members = {{"name", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = RECORDS_NAME_MAX},
                 RECORDS_DUE("at_ms", RECORDS_REQUIRED, 1),
                 RECORDS_COUNT("every_ms", INT64_MAX),
                 {"message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED}}},

    /* actor/durable/delivery/fetch_record.h */
    {"fetch", STORE_FETCH,
     .members = {{"name", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = RECORDS_NAME_MAX, .is_utf8 = true},
                 RECORDS_DUE("due_ms", RECORDS_DEFAULTED, STORE_DUE_AT_ONCE),
                 {"key", RECORDS_BYTES, RECORDS_IN_TUPLE, .len = FETCH_KEY_BYTES},
                 RECORDS_COUNT("attempts", UINT32_MAX),
                 RECORDS_COUNT("claimed", 1),
                 RECORDS_COUNT("since_ms", 0),
                 {"reason", RECORDS_BYTES, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"response", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"service", RECORDS_BYTES, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"method", RECORDS_BYTES, RECORDS_IN_TUPLE, .min = 1},
                 {"url", RECORDS_BYTES, .place = RECORDS_IN_TUPLE},
                 {"headers", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"body", RECORDS_BYTES, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"trace", RECORDS_BYTES, RECORDS_IN_TUPLE, RECORDS_DEFAULTED, .len = sizeof(mesh_trace)},
                 {"message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"start_message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 {"event_message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 RECORDS_COUNT("stream", MESH_FETCH_CHUNKS),
                 {"max_attempts", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1, .max = UINT32_MAX},
                 {"retry_ms", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1, .max = UINT32_MAX},
                 {"timeout_ms", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1, .max = UINT32_MAX},
                 {"silence_ms", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1, .max = UINT32_MAX},
                 {"max_body", RECORDS_NUMBER, RECORDS_IN_TUPLE, .min = 1, .max = UINT32_MAX},
                 {"attempt_message", RECORDS_TERM, RECORDS_IN_TUPLE, .presence = RECORDS_OPTIONAL}}},

    /* actor/durable/keys/keys.c */
    {"key", STORE_KEY,
     .members = {{"key", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = MESH_KEY_MAX},
                 RECORDS_DUE("expires_ms", RECORDS_REQUIRED, 1),
                 {"payload_hash", RECORDS_BYTES, RECORDS_IN_VALUE, .len = sizeof(uint64_t)},
                 {"reply", RECORDS_TERM, RECORDS_IN_VALUE, .presence = RECORDS_OPTIONAL}}},

    /* actor/durable/delivery/letter_rows.h */
    {"uses_attempt_keys", .part = STORE_ATTEMPT},
    {"attempt", STORE_ATTEMPT,
     .members = {{"name", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = LETTER_NAME_BYTES},
                 RECORDS_COUNT("subject", 0),
                 RECORDS_COUNT("nonce", 0),
                 RECORDS_COUNT("failures", UINT32_MAX),
                 RECORDS_COUNT("signals", UINT32_MAX),
                 RECORDS_COUNT("failed_starts", UINT32_MAX),
                 {"started", RECORDS_BOOL, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 RECORDS_COUNT("since_ms", 0),
                 RECORDS_COUNT("last_ms", 0),
                 RECORDS_COUNT("delay_ms", UINT32_MAX),
                 RECORDS_COUNT("returned", LETTER_DROPPED),
                 {"reason", RECORDS_BYTES, RECORDS_IN_TUPLE, RECORDS_DEFAULTED, .max = LETTER_REASON_SIZE - 1}}},
    {"dead_letter", STORE_DEAD_LETTER,
     .members = {{"name", RECORDS_BYTES, RECORDS_IN_NAME, .min = 1, .max = 1 + RECORDS_NAME_MAX},
                 {"message", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"attempt_key", RECORDS_BYTES, RECORDS_IN_TUPLE, .len = LETTER_KEY_BYTES},
                 RECORDS_COUNT("every_ms", INT64_MAX),
                 RECORDS_COUNT("attempts", UINT32_MAX),
                 RECORDS_COUNT("died_ms", 0),
                 {"reason", RECORDS_BYTES, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 RECORDS_DUE("retry_ms", RECORDS_DEFAULTED, 0)}},

    /* actor/state/stored/awake_beacon.h */
    {"awake", STORE_AWAKE, .members = {RECORDS_COUNT("restarts", 0), RECORDS_COUNT("restarted_ms", 0)}},

    /* actor/runtime/ties/tie_record.h */
    {"tie", STORE_TIE,
     .members = {{"number", RECORDS_NUMBER, RECORDS_IN_NAME, .min = 1, .max = INT64_MAX},
                 {"type", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 {"subject", RECORDS_TERM, .place = RECORDS_IN_TUPLE},
                 RECORDS_COUNT("at_ms", 0),
                 RECORDS_COUNT("delay_ms", 0),
                 {"of_start", RECORDS_BOOL, RECORDS_IN_TUPLE, .presence = RECORDS_DEFAULTED},
                 RECORDS_COUNT("generation", 0),
                 RECORDS_COUNT("root", 0)}},

    /* store/tables.h. A value of the greatest depth does not fit into a record, so it needs the raw kind. */
    {"table_row", STORE_TABLE_ROW,
     .members = {RECORDS_TABLE_NAME("table", true),
                 {"key", RECORDS_KEY, .place = RECORDS_IN_NAME},
                 {"value", RECORDS_TERM, .place = RECORDS_IN_VALUE}}},
    {"raw_table_row", STORE_TABLE_ROW, .is_raw = true,
     .members = {RECORDS_TABLE_NAME("table", true),
                 {"key", RECORDS_KEY, .place = RECORDS_IN_NAME},
                 {"value", RECORDS_BYTES, .place = RECORDS_IN_VALUE}}},
    {"tag", STORE_TAG,
     .members = {RECORDS_TABLE_NAME("name", false), {"value", RECORDS_KEY, .place = RECORDS_IN_VALUE}}},

    {"row", .is_raw = true,
     .members = {{"part", RECORDS_NUMBER, RECORDS_IN_PART, .max = STORE_PART_MAX},
                 {"name", RECORDS_BYTES, RECORDS_IN_NAME, .max = 2 * (uint64_t)LETTER_NAME_BYTES},
                 {"value", RECORDS_BYTES, .place = RECORDS_IN_VALUE},
                 RECORDS_DUE("due_ms", RECORDS_DEFAULTED, 0)}},
};

const size_t records_kind_count = sizeof records_kinds / sizeof *records_kinds;
