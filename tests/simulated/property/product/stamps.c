/* The model of stamps: see stamps.h. */
#include "simulated/property/product/stamps.h"

#include "base/util/bytes.h"
#include "simulated/property/product/stored.h"
#include "store/memory/memory.h"

#define STAMP "stamp" /* the name of the table and of the tag */

static struct stamps {
    uint32_t serial;
    uint32_t deleted[PROCESSES][STAMP_PLACES]; /* the value of `serial` when the stamp was last deleted */
} stamps;

void stamps_begin(void)
{
    stamps = (struct stamps){0};
}

static int put_stamp(mesh_process *self, enum stamp_place place, uint32_t serial)
{
    return place == STAMP_IN_TAG ? mesh_tag(self, STAMP, mesh_key_uint(serial))
                                 : mesh_table_putf(self, STAMP, mesh_key_uint(0), "~u", serial);
}

static int delete_stamp(mesh_process *self, enum stamp_place place)
{
    if (place == STAMP_IN_TAG)
        return mesh_untag(self, STAMP);
    return run_one_in(2) ? mesh_table_delete(self, STAMP, mesh_key_uint(0))
                         : mesh_table_delete_range(self, STAMP, NULL);
}

void stamps_update(struct script_step *s)
{
    const enum stamp_place place = s->script->stamp;
    if (place == STAMP_NOWHERE || !is_durable(s->process))
        return;
    const uint32_t serial = ++stamps.serial;
    const bool deletes = run_one_in(4);
    run_trace("[%c] %s its %s as stamp%u", letter_of(s->process), deletes ? "deletes" : "writes",
              place == STAMP_IN_TAG ? "tag" : "row", serial);
    run_note(place == STAMP_IN_TAG ? USES_ONLY_TAGS : USES_ONLY_ROWS);
    const int rc = step_note_effect(s, deletes ? delete_stamp(s->self, place) : put_stamp(s->self, place, serial));
    if (rc == MESH_OK && deletes)
        stamps.deleted[s->process][place] = serial;
    if (!s->op->may_be_saved || s->op->stamp == 0) /* a saved cast may also run on a stale state, which is not saved */
        s->op->stamp = rc == MESH_OK ? serial : 0;
}

void stamps_on_deletion(int process)
{
    stamps.deleted[process][STAMP_IN_ROW] = stamps.deleted[process][STAMP_IN_TAG] = stamps.serial;
}

bool stamps_are_saved(const struct op *op)
{
    const enum stamp_place place = op->script.stamp;
    uint32_t serial = 0;
    if (op->stamp == 0)
        return true;
    const struct memory_row *found =
        place == STAMP_IN_TAG ? stored_tag(op->process, STAMP) : stored_first_row(op->process, STAMP);
    if (found == NULL)
        return stamps.deleted[op->process][place] >= op->stamp;
    if (place == STAMP_IN_TAG)
        return bytes_compare(found->row.value, mesh_key_uint(op->stamp)) >= 0;
    EXPECT_OK(mesh_match(((mesh_term){found->row.value.data, found->row.value.len, NULL}), "~u", &serial));
    return serial >= op->stamp;
}
