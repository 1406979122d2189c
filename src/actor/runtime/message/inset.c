/* Casts that share bytes with the message that caused them: see inset.h. */
#include "actor/runtime/message/inset.h"

#include <assert.h>
#include <string.h>

#include "actor/runtime/message/message.h"
#include "actor/runtime/scheduler/coroutine.h"
#include "base/util/hot_path.h"

/* Fills an unwritten inset in checked builds, so that tests notice a reader that has not called inset_fill. */
enum { INSET_UNFILLED = 0xee };

ON_PATH struct block *inset_find_source(void)
{
    const struct coroutine *c = coroutine_here();
    const struct message *m = c != NULL ? c->current : NULL;
    if (m == NULL || __builtin_expect(m->body.len < INSET_MIN_BYTES, 1))
        return NULL;
    return m->kind == MESSAGE_CAST && m->reply.block != NULL ? m->reply.block : m->body.block;
}

void inset_attach(struct message *m, const struct inset *inset)
{
    assert(m->kind == MESSAGE_CAST && m->is_bare && inset->at + inset->content.len < m->body.block->len);
    m->reply = (struct payload){inset->content.data, inset->content.len, block_hold(inset->block)};
    m->inset_at = inset->at;
    if (CHECKED_BUILD)
        memset(m->body.block->bytes + inset->at, INSET_UNFILLED, inset->content.len);
}

OFF_PATH void inset_fill(struct message *m)
{
    assert(message_has_inset(m) && m->body.data == m->body.block->bytes);
    memcpy(m->body.block->bytes + m->inset_at, m->reply.data, m->reply.len);
    m->reply.data = NULL;
}
