/* Tests of memory management with 64 KiB pages. The linker redirects the library's calls to the functions below, which
 * report that size, align mappings to it, and reject other addresses as such a kernel does. */
#include "support/agent.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/containers/slab.h"
#include "base/containers/stack.h"
#include "base/util/pages.h"

enum { PAGE = 1 << 16 };

static atomic_int misaligned;
static atomic_size_t returned_bytes;

long __real_sysconf(int name);
long __wrap_sysconf(int name);
void *__real_mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset);
void *__wrap_mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset);
int __real_munmap(void *at, size_t len);
int __wrap_munmap(void *at, size_t len);
int __real_madvise(void *at, size_t len, int advice);
int __wrap_madvise(void *at, size_t len, int advice);
int __real_mprotect(void *at, size_t len, int protection);
int __wrap_mprotect(void *at, size_t len, int protection);

static size_t whole_pages(size_t len)
{
    return (len + PAGE - 1) / PAGE * PAGE;
}

static bool is_refused(const void *at)
{
    if ((uintptr_t)at % PAGE == 0)
        return false;
    misaligned++;
    errno = EINVAL;
    return true;
}

long __wrap_sysconf(int name)
{
    return name == _SC_PAGESIZE ? PAGE : __real_sysconf(name);
}

void *__wrap_mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset)
{
    char *mapped = __real_mmap(at, whole_pages(len) + PAGE, protection, flags, fd, offset);
    if (mapped == MAP_FAILED)
        return mapped;
    const size_t before = whole_pages((uintptr_t)mapped) - (uintptr_t)mapped;
    if (before > 0)
        __real_munmap(mapped, before);
    __real_munmap(mapped + before + whole_pages(len), PAGE - before);
    return mapped + before;
}

int __wrap_munmap(void *at, size_t len)
{
    return is_refused(at) ? -1 : __real_munmap(at, whole_pages(len));
}

int __wrap_madvise(void *at, size_t len, int advice)
{
    if (is_refused(at))
        return -1;
    if (advice == MADV_DONTNEED)
        returned_bytes += whole_pages(len);
    return __real_madvise(at, whole_pages(len), advice);
}

int __wrap_mprotect(void *at, size_t len, int protection)
{
    return is_refused(at) ? -1 : __real_mprotect(at, whole_pages(len), protection);
}

static int reset(void **state)
{
    (void)state;
    misaligned = 0;
    returned_bytes = 0;
    return 0;
}

FIXTURE(reset, NULL)

TEST(free_cells_return_their_memory)
{
    enum { CELLS = 4096, BYTES = 4096 };
    static void *cells[CELLS];
    struct slab_pool pool;
    slab_init(&pool, 0, sizeof(void *));
    for (int i = 0; i < CELLS; i++)
        assert_non_null(cells[i] = slab_get(&pool, NULL, BYTES));
    for (int i = 0; i < CELLS; i++)
        slab_put(&pool, NULL, cells[i], BYTES);
    assert_true(returned_bytes >= CELLS * BYTES / 2);
    for (int i = 0; i < CELLS; i++)
        assert_non_null(slab_get(&pool, NULL, BYTES));
    slab_fini(&pool);
    assert_int_equal(misaligned, 0);
}

TEST(pages_are_fetched_from_any_address)
{
    static _Alignas(4096) char memory[4 * PAGE];
    pages_fetch(memory + 1, sizeof memory - PAGE);
    pages_fetch(memory + 4097, sizeof memory - PAGE);
    assert_int_equal(misaligned, 0);
}

TEST(the_smallest_stacks_have_whole_guards)
{
    const struct stack_options options = {.size_bytes = STACK_MIN_BYTES, .max_cached = 1};
    struct stack_pool pool;
    struct stack *stacks[3];
    assert_int_equal(stack_pool_init(&pool, &options), MESH_OK);
    for (int i = 0; i < 3; i++)
        assert_non_null(stacks[i] = stack_pool_get(&pool));
    for (int i = 0; i < 3; i++) {
        memset(stacks[i]->low, 1, (size_t)(stacks[i]->top - stacks[i]->low));
        assert_ptr_equal(stack_guard_owner(&pool, stacks[i]->low - PAGE), stacks[i]);
        stack_pool_put(&pool, stacks[i]);
    }
    assert_int_equal(returned_bytes, 2 * PAGE);
    stack_pool_fini(&pool);
    assert_int_equal(misaligned, 0);
}

TEST(a_node_uses_whole_pages_only)
{
    mesh_node *node = agent_node(&(mesh_node_options){.crash_reports = true});
    for (int i = 0; i < 1000; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        assert_int_equal(act_number(node, id, act_add, NULL), 1);
    }
    agent_stop(node);
    assert_int_equal(misaligned, 0);
}
