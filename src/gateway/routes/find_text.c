/* The conditions of a query by tag, from text: see find_text.h. */
#include "gateway/routes/find_text.h"

#include "base/term/key_order.h"
#include "base/util/bytes.h"

const char *const find_text_names[FIND_TEXT_CONDITIONS] = {"equal", "from", "to", "prefix"};

void find_text_init(struct find_text *f)
{
    f->query = (mesh_query){0};
    for (size_t i = 0; i < FIND_TEXT_CONDITIONS; i++)
        mesh_buf_init(&f->values[i]);
}

void find_text_fini(struct find_text *f)
{
    for (size_t i = 0; i < FIND_TEXT_CONDITIONS; i++)
        mesh_buf_fini(&f->values[i]);
}

int find_text_set(struct find_text *f, size_t condition, mesh_bytes text)
{
    mesh_bytes *const fields[FIND_TEXT_CONDITIONS] = {&f->query.equal, &f->query.from, &f->query.to, &f->query.prefix};
    const int rc = mesh_key_parse(text, &f->values[condition]);
    *fields[condition] = f->values[condition].len > 0 ? mesh_buf_bytes(&f->values[condition]) : mesh_str("");
    return rc;
}

bool find_text_is_backward(const struct find_text *f)
{
    const mesh_query *q = &f->query;
    if (q->from.data == NULL || q->to.data == NULL)
        return false;
    const mesh_bytes lower = q->reverse ? q->to : q->from, upper = q->reverse ? q->from : q->to;
    return bytes_compare(lower, upper) > 0 && key_compare(lower, upper) > 0;
}
