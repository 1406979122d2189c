/* The PostgreSQL store, which the nodes of a cluster share: keys, opening and closing.
 *
 * A commit is one statement and one round trip (postgres_commit.c). Connections carry no state between statements, so a
 * pooler such as pgbouncer can be used. Loads use a pool of connections (postgres_pool.c). All connections lead to one
 * server, and follow a failover together (postgres_primary.c). sql/schema.sql has the stored format. */
#include "store/postgres/postgres.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "base/util/alloc.h"
#include "base/util/load.h"
#include "base/util/random.h"
#include "base/util/siphash.h"
#include "store/postgres/postgres_fence.h"
#include "store/postgres/postgres_pool.h"
#include "store/postgres/postgres_probe.h"
#include "store/postgres/postgres_tables.h"

/* An initialized hash context, which postgres_key copies. That avoids initializing one each time, for which OpenSSL 3
 * looks the algorithm up under global locks. */
static EVP_MD_CTX *postgres_empty_hash;

static void postgres_create_empty_hash(void)
{
    postgres_empty_hash = EVP_MD_CTX_new();
    if (postgres_empty_hash == NULL || EVP_DigestInit_ex(postgres_empty_hash, EVP_sha256(), NULL) != 1)
        abort(); /* libcrypto's SHA-256 fails only if out of memory */
}

void postgres_key(const struct store_id *of, uint8_t key[POSTGRES_KEY_BYTES])
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, postgres_create_empty_hash);
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    const mesh_bytes names[] = {of->capability, of->module, of->id};
    bool ok = hash != NULL && EVP_MD_CTX_copy_ex(hash, postgres_empty_hash) == 1;
    for (int i = 0; i < 3 && ok; i++) {
        uint8_t len[8];
        store_le64(len, names[i].len);
        ok = EVP_DigestUpdate(hash, len, sizeof len) == 1 && EVP_DigestUpdate(hash, names[i].data, names[i].len) == 1;
    }
    if (!ok || EVP_DigestFinal_ex(hash, key, NULL) != 1)
        abort(); /* libcrypto's SHA-256 fails only if out of memory */
    EVP_MD_CTX_free(hash);
}

void postgres_add_process(struct params *params, const struct store_id *of)
{
    uint8_t key[POSTGRES_KEY_BYTES];
    postgres_key(of, key);
    params_add_bytes(params, (mesh_bytes){key, sizeof key});
}

void postgres_row_key(const uint8_t process[POSTGRES_KEY_BYTES], const struct store_row *row,
                      uint8_t key[POSTGRES_KEY_BYTES])
{
    const struct store_id of = {{process, POSTGRES_KEY_BYTES}, {&row->part, 1}, row->name};
    postgres_key(&of, key);
}

uint64_t postgres_home(mesh_bytes capability)
{
    const struct siphash_key key = {0, 0};
    return siphash24(key, capability.data, capability.len) & INT64_MAX;
}

static void postgres_close(void *context)
{
    struct postgres *p = context;
    postgres_delete_writers(p);
    postgres_disconnect(p->conn);
    postgres_sweeper_stop(p);
    postgres_pool_shrink(p);
    postgres_primary_stop(p);
    pthread_mutex_destroy(&p->lock);
    free(p->where);
    free(p);
}

static int postgres_open_with(const char *where, bool may_create, void **context, store_reason *why)
{
    if (pq_load(why) != MESH_OK)
        return MESH_ESYSTEM;
    struct postgres *p = must_calloc(1, sizeof *p);
    p->where = postgres_copy_address(where);
    p->times = postgres_default_times;
    pthread_mutex_init(&p->lock, NULL);
    list_init(&p->pool.waiters);
    int error = postgres_primary_start(p, why);
    if (error == MESH_OK)
        error = postgres_read_address(p, why);
    for (int i = 0; i < POSTGRES_WRITERS && error == MESH_OK; i++) {
        error = random_bytes(&p->writers[i].number, sizeof p->writers[i].number);
        p->writers[i].number -= p->writers[i].number % POSTGRES_WRITER_KEYS;
    }
    if (error == MESH_OK)
        error = postgres_connect_anew(p, &p->conn, why);
    if (error == MESH_OK)
        error = postgres_prepare_tables(p, may_create, why);
    if (error == MESH_OK)
        error = postgres_find_risk(p, &p->risk, why);
    if (error == MESH_OK) {
        p->last_risk = p->risk;
        postgres_require_id(p, p->id);
        error = may_create ? postgres_sweeper_start(p, why) : MESH_OK;
    }
    if (error == MESH_OK)
        *context = p;
    else
        postgres_close(p);
    return error;
}

static int postgres_open(const char *where, void **context, store_reason *why)
{
    return postgres_open_with(where, true, context, why);
}

static int postgres_open_existing(const char *where, void **context, store_reason *why)
{
    return postgres_open_with(where, false, context, why);
}

static void postgres_bind(void *context, struct store *store)
{
    struct postgres *p = context;
    atomic_store_explicit(&p->store, store, memory_order_release);
}

static void postgres_describe(const void *context, struct store_info *info)
{
    const struct postgres *p = context;
    *info = (struct store_info){.identity = p->id,
                                .name = p->name,
                                .warning = p->risk.text,
                                .no_tables = p->tables.can_write ? NULL : p->tables.why_not.text,
                                .reads_tables = p->tables.can_read};
}

static const char *postgres_check(void *context, bool idle)
{
    struct postgres *p = context;
    for (const struct postgres_writer *w = p->writers; idle && w < p->writers + POSTGRES_WRITERS; w++) {
        if (w->fence != 0 && p->conn == NULL)
            return "PostgreSQL: a fence ends with its connection";
        if (w->in_doubt && (w->fence != 0 || w->done))
            return "PostgreSQL: a batch in doubt has no outcome, and its writer has no fence";
    }
    pthread_mutex_lock(&p->lock);
    const bool fits =
        p->pool.idle_count <= POSTGRES_POOL_MAX && p->pool.used_count <= POSTGRES_POOL_MAX - p->pool.idle_count;
    pthread_mutex_unlock(&p->lock);
    return fits ? NULL : "PostgreSQL: idle and used connections fit the pool";
}

const struct store_engine postgres_engine = {.shared = true,
                                             .is_database = true,
                                             .open = postgres_open,
                                             .open_existing = postgres_open_existing,
                                             .close = postgres_close,
                                             .bind = postgres_bind,
                                             .describe = postgres_describe,
                                             .commit = postgres_commit,
                                             .read = postgres_read,
                                             .list_expired = postgres_list_expired,
                                             .measure_keys = postgres_measure_keys,
                                             .digest_keys = postgres_digest_keys,
                                             .list_capabilities = postgres_list_capabilities,
                                             .list_due = postgres_list_due,
                                             .list_ids = postgres_list_ids,
                                             .list_rows = postgres_list_rows,
                                             .list_tables = postgres_list_tables,
                                             .size_tables = postgres_size_tables,
                                             .find_tagged = postgres_find_tagged,
                                             .scan = postgres_scan,
                                             .count_clients = postgres_count_clients,
                                             .find_lock_wait = postgres_find_lock_wait,
                                             .check = postgres_check};
