/* Reports the open-file limit, and creates a libuv loop only if enough descriptors are free: see descriptors.h. */
#include "base/util/threads/descriptors.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

uint32_t descriptors_limit(void)
{
    struct rlimit files;
    return getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < UINT32_MAX ? (uint32_t)files.rlim_cur : UINT32_MAX;
}

bool descriptors_exhausted(int error)
{
    return error == UV_EMFILE || error == UV_ENFILE;
}

struct descriptors_text descriptors_explain(int error)
{
    struct descriptors_text why;
    if (error == UV_EMFILE)
        snprintf(why.text, sizeof why.text, "%s: the limit is %" PRIu32 " (ulimit -n, LimitNOFILE)", uv_strerror(error),
                 descriptors_limit());
    else
        uv_strerror_r(error, why.text, sizeof why.text);
    return why;
}

int descriptors_probe(int wanted)
{
    int probes[DESCRIPTORS_PROBED_MAX], count = 0;
    assert(wanted <= DESCRIPTORS_PROBED_MAX);
    if (shortage_strikes(SHORTAGE_DESCRIPTOR))
        return UV_EMFILE;
    while (count < wanted && (probes[count] = eventfd(0, EFD_CLOEXEC)) >= 0)
        count++;
    const int error = count < wanted ? -errno : 0;
    while (count > 0)
        close(probes[--count]);
    return error;
}

int descriptors_init_loop(uv_loop_t *loop)
{
    const int error = descriptors_probe(DESCRIPTORS_PER_LOOP + 2); /* the first loop also opens a global pipe */
    return error != 0 ? error : uv_loop_init(loop);
}
