/* Fails a range of the requests for one kind of resource, for tests that try each request in turn. */
#ifndef TESTS_UNIT_SHORTAGE_H
#define TESTS_UNIT_SHORTAGE_H

#include <fcntl.h>
#include <sys/resource.h>

#include "base/util/threads/shortage.h"
#include "support/check.h"

#define SHORTAGE_LASTING UINT32_MAX

struct shortage {
    enum shortage_kind kind;
    uint32_t first, count; /* the index (from 0) of the first request that fails, and the number that fail */
    uint32_t seen;
};

static inline bool shortage_decide(void *context, enum shortage_kind kind)
{
    struct shortage *s = context;
    return kind == s->kind && ++s->seen > s->first && s->seen - s->first <= s->count;
}

static inline void shortage_begin(struct shortage *s)
{
    shortage_set_hook(shortage_decide, s);
}

/* Returns whether a request has failed. */
static inline bool shortage_end(const struct shortage *s)
{
    shortage_set_hook(NULL, NULL);
    return s->seen > s->first;
}

/* Sets the program's limit on open files, which binds libraries too. Returns the previous one. */
static inline rlim_t shortage_limit_descriptors(rlim_t count)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){count, limit.rlim_max}), 0);
    return limit.rlim_cur;
}

/* Lowers that limit so that `spare` more descriptors can be opened. Returns the previous one. */
static inline rlim_t shortage_leave_descriptors(int spare)
{
    int fd = 0;
    while (fcntl(fd, F_GETFD) >= 0 || spare-- > 0)
        fd++;
    return shortage_limit_descriptors((rlim_t)fd);
}

#endif
