/* Buffers that are freed at the end of their block, so that a function may return early. */
#ifndef BASE_TERM_LOCAL_BUF_H
#define BASE_TERM_LOCAL_BUF_H

#include <mesh/term.h>

#include "base/util/hot_path.h"

static ON_PATH void local_buf_end(mesh_buf *buf)
{
    if (buf->data != buf->local)
        mesh_buf_fini(buf);
}

/* Declares an empty mesh_buf. No view of it may outlive the block, and no goto may enter its scope. */
#define LOCAL_BUF(name)                                                                                                \
    __attribute__((cleanup(local_buf_end))) mesh_buf name; /* NOLINT(bugprone-macro-parentheses): a declarator */      \
    mesh_buf_init(&(name))

#endif
