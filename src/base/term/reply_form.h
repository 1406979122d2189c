/* Recognizes the forms in which a GenServer reports success and failure, such as {:ok, value} and :error. */
#ifndef BASE_TERM_REPLY_FORM_H
#define BASE_TERM_REPLY_FORM_H

#include <mesh/term.h>

#include "base/util/bytes.h"

struct reply_form {
    mesh_bytes tag; /* the name of the atom that the reply is, or that begins its tuple; otherwise empty */
    bool is_tuple;
    uint32_t arity;    /* 0 unless the reply is a tuple */
    mesh_term content; /* a view of the second element of a tagged pair, or else the whole reply */
};

/* Returns the form of a valid term. */
static inline struct reply_form reply_form_of(mesh_term reply)
{
    struct reply_form form = {.tag = {"", 0}, .content = reply};
    mesh_reader r = mesh_reader_of(reply);
    form.is_tuple = mesh_read_tuple(&r, &form.arity) == MESH_OK;
    if (mesh_read_atom(&r, &form.tag) == MESH_OK && form.arity == 2)
        form.content = (mesh_term){.data = r.at, .len = (size_t)(r.end - r.at)};
    return form;
}

/* Whether the reply is :error, or a tuple of any size that begins with it. */
static inline bool reply_form_is_error(const struct reply_form *form)
{
    return bytes_equal_text(form->tag, "error");
}

/* Whether the reply is {:ok, value}. */
static inline bool reply_form_has_value(const struct reply_form *form)
{
    return form->arity == 2 && bytes_equal_text(form->tag, "ok");
}

/* Whether the reply is :ok or nil. */
static inline bool reply_form_is_done(const struct reply_form *form)
{
    return !form->is_tuple && (bytes_equal_text(form->tag, "ok") || bytes_equal_text(form->tag, "nil"));
}

#endif
