/* Batches of reads from the PostgreSQL store: see postgres_combine.h. Runs on the store's readers, or on a caller. */
#include "store/postgres/postgres_combine.h"

#include <string.h>

#include "base/util/clock.h"
#include "base/util/log/log.h"
#include "base/util/minmax.h"
#include "store/postgres/postgres.h"

enum { POSTGRES_POSITIONS_MAX = 4096 }; /* with many more, the server would compile the statement, which takes longer */
enum { POSTGRES_FUNCTION_RETRY_MS = 60000 };

/* Returns NULL if the role cannot run such reads. */
static const struct postgres_read_form *postgres_form_of(struct postgres *p, enum store_read_kind kind)
{
    switch (kind) {
    case STORE_READ_PROCESS:
    case STORE_READ_LARGE:
        postgres_log_findings(p); /* a node's start loads its system rows */
        if (p->tables.has_load_function &&
            clock_now_ms() >= atomic_load_explicit(&p->load_function_ms, memory_order_relaxed))
            return &postgres_load_call_form;
        return p->tables.can_read ? &postgres_load_query_form : &postgres_load_plain_form;
    case STORE_READ_NAMED:
        return &postgres_named_form;
    default:
        return !p->tables.can_read ? NULL : kind == STORE_READ_TABLE ? &postgres_table_form : &postgres_count_form;
    }
}

static uint32_t postgres_positions_of(const struct store_read *read)
{
    return read->kind == STORE_READ_NAMED ? read->named->count : 1;
}

/* Delivers the rows of the positions before `omitted`. Returns the number of reads that have at least one of those. */
static uint32_t postgres_deliver_batch(const struct postgres_read_form *form, const struct postgres_reads *batch,
                                       const PGresult *result, uint64_t omitted)
{
    struct postgres_slice slice = {.result = result, .position = 1};
    uint32_t served = 0;
    for (; served < batch->count && slice.position < omitted; served++) {
        struct store_read *read = batch->reads[served];
        const uint64_t next = min_u64(slice.position + postgres_positions_of(read), omitted);
        slice.first = slice.end;
        while (slice.end < pq.ntuples(result) && postgres_number(result, slice.end, 0) < next)
            slice.end++;
        read->count = next - slice.position;
        form->deliver(read, &slice);
        slice.position = next;
    }
    return served;
}

static PGresult *postgres_run_batch(struct postgres *p, const struct postgres_read_form *form, bool is_bounded,
                                    const struct postgres_reads *batch, store_reason *why)
{
    char state[6];
    LOCAL_PARAMS(params);
    form->fill(&params, batch);
    PGresult *result = postgres_query(p, is_bounded ? form->bounded : form->statement, &params, state, why);
    if (result != NULL || form != &postgres_load_call_form || strcmp(state, "42883") != 0)
        return result;
    /* The server has been replaced by a copy from before the function was added. */
    atomic_store_explicit(&p->load_function_ms, clock_now_ms() + POSTGRES_FUNCTION_RETRY_MS, memory_order_relaxed);
    store_log(atomic_load_explicit(&p->store, memory_order_acquire), MESH_LOG_WARN,
              "store lacks a function; loads are slower", log_bytes("why", mesh_str(why->text)));
    form = &postgres_load_query_form;
    return postgres_query(p, is_bounded ? form->bounded : form->statement, &params, NULL, why);
}

int postgres_read(void *context, struct store_read *const *reads, uint32_t *count, store_reason *why)
{
    struct postgres *p = context;
    const struct postgres_read_form *form = postgres_form_of(p, reads[0]->kind);
    if (form == NULL) {
        *why = p->tables.why_not;
        return MESH_ESYSTEM;
    }
    struct postgres_reads batch = {reads, 0};
    uint32_t positions = 0;
    while (batch.count < *count && positions < POSTGRES_POSITIONS_MAX)
        positions += postgres_positions_of(reads[batch.count++]);
    const bool is_bounded = positions > 1 && form->bounded != NULL;
    PGresult *result = postgres_run_batch(p, form, is_bounded, &batch, why);
    if (result == NULL)
        return MESH_ESYSTEM;
    const int last = pq.ntuples(result) - 1;
    const bool is_cut = is_bounded && last >= 0 && pq.getisnull(result, last, form->columns) == 0;
    *count = postgres_deliver_batch(form, &batch, result,
                                    is_cut ? postgres_number(result, last, form->columns) : UINT64_MAX);
    pq.clear(result);
    return MESH_OK;
}
