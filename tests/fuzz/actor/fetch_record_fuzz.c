/* Fuzz target for the stored form of a fetch. A value that decodes must round-trip, and have a server and delays. */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "actor/durable/delivery/fetch_record.h"
#include "base/term/local_buf.h"
#include "base/util/bytes.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fetch_record record, again;
    struct web_url url;
    if (fetch_record_decode((mesh_bytes){data, size}, &record) != MESH_OK)
        return 0;
    LOCAL_BUF(value);
    must(fetch_record_encode(&record, &value) == MESH_OK);
    must(fetch_record_decode(mesh_buf_bytes(&value), &again) == MESH_OK);
    must(bytes_equal(again.key, record.key) && bytes_equal(again.body, record.body));
    must(again.attempts == record.attempts && fetch_record_status(&again) == fetch_record_status(&record));
    must(fetch_record_retries(&record, &(struct fetch_result){.status = 409}, size) <= (record.conflict_ms > size));
    must(fetch_record_server(&record, &url).len <= size);
    must(fetch_retry_delay_ms(&record, record.since_ms) > 0 && fetch_hold_delay_ms(&record, size) > 0);
    return 0;
}
