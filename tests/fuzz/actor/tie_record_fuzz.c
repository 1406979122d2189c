/* Fuzz target for the saved form of ties. A series must be consumed whole, and a record that decodes must round-trip.
 */
#include "fuzz/fuzz.h"

#include <stdlib.h>

#include "actor/runtime/ties/tie_record.h"
#include "base/term/local_buf.h"

static void must(bool ok)
{
    if (!ok)
        abort();
}

static void check_record(mesh_bytes value)
{
    struct tie_record record, again;
    if (tie_record_decode(value, &record) != MESH_OK)
        return;
    must(record.type < TIE_TYPES && record.delay_ms <= TIE_DELAY_MAX_MS);
    must(record.type != TIE_INTERVAL || record.delay_ms > 0);
    LOCAL_BUF(encoded);
    must(tie_record_encode(&record, &encoded) == MESH_OK);
    must(tie_record_decode(mesh_buf_bytes(&encoded), &again) == MESH_OK);
    must(again.type == record.type && again.subject.len == record.subject.len);
    must(again.at_ms == record.at_ms && again.delay_ms == record.delay_ms && again.is_of_start == record.is_of_start);
    must(again.chain.generation == record.chain.generation && again.chain.root == record.chain.root);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    mesh_bytes series = {data, size};
    size_t total = 0;
    check_record(series);
    for (mesh_bytes value; tie_series_next(&series, &value); total += value.len)
        check_record(value);
    must(series.len == 0 && total <= size);
    return 0;
}
