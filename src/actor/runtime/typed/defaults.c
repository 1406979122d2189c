/* The defaults of a typed actor: see defaults.h. Runs on the process's coroutine. */
#include "actor/runtime/typed/defaults.h"

#include <stdlib.h>
#include <string.h>

#include "actor/runtime/actor_module.h"
#include "actor/runtime/process/callback.h"
#include "base/term/fields/method.h"
#include "base/term/local_buf.h"
#include "base/util/alloc.h"
#include "base/util/bytes.h"

/* A constructor that draws one random bit is mistaken for a constant one once in 32,768 times. */
enum { TYPED_DEFAULTS_SAMPLES = 16 };

static int typed_defaults_write_struct(const struct module *module, mesh_buf *out)
{
    const mesh_field *fields = module->declared.fields;
    void *state = must_calloc(1, module->ops.state_size);
    int rc = fields_set_defaults(fields, state);
    if (rc == MESH_OK)
        rc = fields_write(fields, state, (mesh_term){0}, out, &(struct fields_fault){0});
    fields_clear(fields, state, true);
    free(state);
    return rc;
}

static int typed_defaults_write_class(struct coroutine *c, const mesh_module_details *details, mesh_buf *out)
{
    const uint8_t outer = callback_enter_snapshot(c);
    const int rc = details->write_defaults(out);
    callback_leave_snapshot(c, outer);
    return rc;
}

/* Whether a snapshot has a number that may be the Unix time in seconds or milliseconds, from 2017 on. */
static bool typed_defaults_have_time(mesh_term snapshot)
{
    mesh_reader r = mesh_reader_of(snapshot);
    for (int rc = MESH_OK; rc == MESH_OK;) {
        int64_t whole = 0;
        double number = 0;
        uint32_t count;
        if (mesh_read_int(&r, &whole) == MESH_OK)
            number = (double)whole;
        else if (mesh_read_float(&r, &number) != MESH_OK && mesh_read_map(&r, &count) != MESH_OK &&
                 mesh_read_tuple(&r, &count) != MESH_OK &&
                 (mesh_read_type(&r) != MESH_TYPE_LIST || mesh_read_list(&r, &count) != MESH_OK))
            rc = mesh_read_skip(&r);
        if (number >= 1.5e9 && number < 1e13)
            return true;
    }
    return false;
}

/* Fails if the constructor seems to draw a random number or to read a clock. A finer clock differs between samples. */
static int typed_defaults_sample_class(struct coroutine *c, const mesh_module_details *details, mesh_buf *out)
{
    int rc = typed_defaults_write_class(c, details, out);
    if (rc == MESH_OK && typed_defaults_have_time(mesh_buf_term(out)))
        return MESH_EINVAL;
    for (int i = 1; rc == MESH_OK && i < TYPED_DEFAULTS_SAMPLES; i++) {
        LOCAL_BUF(sample);
        rc = typed_defaults_write_class(c, details, &sample);
        if (rc == MESH_OK && !bytes_equal(mesh_buf_bytes(&sample), mesh_buf_bytes(out)))
            rc = MESH_EINVAL;
    }
    return rc;
}

/* Returns the defaults in one allocation. */
static mesh_term *typed_defaults_create(struct coroutine *c, const struct module *module)
{
    const mesh_module *declared = &module->declared;
    const mesh_module_details *details = mesh_module_details_(declared->shape);
    const uint32_t plain_start = MESH_MODULE_NO_INIT_ | MESH_MODULE_PLAIN_RESTORE_;
    int rc = MESH_EINVAL;
    LOCAL_BUF(snapshot);
    if (module_is_typed_c(declared) && declared->init == NULL && declared->restore == NULL)
        rc = typed_defaults_write_struct(module, &snapshot);
    else if ((declared->traits & plain_start) == plain_start && details != NULL && details->write_defaults != NULL)
        rc = typed_defaults_sample_class(c, details, &snapshot);
    const size_t len = rc == MESH_OK ? snapshot.len : 0;
    mesh_term *defaults = must_malloc(sizeof *defaults + len);
    *defaults = (mesh_term){.data = (const uint8_t *)(defaults + 1), .len = len};
    bytes_put((uint8_t *)(defaults + 1), snapshot.data, len);
    return defaults;
}

mesh_bytes typed_defaults_of(struct coroutine *c)
{
    struct module *module = (struct module *)actor_module(c->self.actor);
    /* Acquire: pairs with the release of the exchange, so that the bytes are visible. */
    mesh_term *defaults = atomic_load_explicit(&module->defaults, memory_order_acquire);
    if (defaults == NULL) {
        mesh_term *made = typed_defaults_create(c, module);
        if (atomic_compare_exchange_strong_explicit(&module->defaults, &defaults, made, memory_order_acq_rel,
                                                    memory_order_acquire))
            defaults = made;
        else
            free(made);
    }
    return (mesh_bytes){defaults->data, defaults->len};
}
