/* Loads plugins from private copies, and keeps the program's list of them: see plugin_image.h. */
#include "actor/loader/plugin_image.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <mesh/version.h>

#include "base/util/alloc.h"
#include "base/util/array.h"
#include "base/util/literals.h"
#include "base/util/reason.h"

static pthread_mutex_t plugin_image_mutex =
    PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;    /* recursive, because a constructor may load a plugin */
static struct plugin_image *plugin_image_list; /* all images, newest first */
/* The images that have a copy, which are never freed. The release store in plugin_image_keep_copy pairs with the
 * acquire in plugin_image_borrow_copy. */
static const struct plugin_image *_Atomic plugin_image_copies;
/* Counts the callers that have borrowed a copy. It is sequentially consistent, like `fd`: either plugin_image_retire
 * sees a borrower, or the borrower gets no descriptor. */
static atomic_uint plugin_image_borrowers;

void plugin_image_lock(void)
{
    pthread_mutex_lock(&plugin_image_mutex);
}

void plugin_image_unlock(void)
{
    pthread_mutex_unlock(&plugin_image_mutex);
}

/* ---- Names ---- */

static struct link_map *plugin_image_link_map(void *handle)
{
    struct link_map *map = NULL;
    dlinfo(handle, RTLD_DI_LINKMAP, &map);
    return map;
}

/* Renames a copy in the dynamic linker's list. Other threads may be reading either name, so none is ever freed. */
static void plugin_image_rename(const struct plugin_image *image, char *name)
{
    char *const value = name;
    if (image->copy != NULL)
        __atomic_store_n(&plugin_image_link_map(image->handle)->l_name, value, __ATOMIC_RELEASE);
}

/* Whether a DT_NEEDED entry means the file of an image. */
static bool plugin_image_is_needed_as(const struct plugin_image *image, const char *needed)
{
    struct stat wanted, own;
    if (image->alias != NULL && strcmp(image->alias, needed) == 0)
        return true;
    if (strchr(needed, '/') == NULL)
        return strcmp(needed, basename(image->path)) == 0;
    return stat(needed, &wanted) == 0 && stat(image->path, &own) == 0 && wanted.st_dev == own.st_dev &&
           wanted.st_ino == own.st_ino;
}

/* Returns the image that a DT_NEEDED entry means, or NULL. */
static struct plugin_image *plugin_image_find_needed(const char *needed)
{
    struct plugin_image *image = plugin_image_list;
    while (image != NULL && !(image->accepted && plugin_image_is_needed_as(image, needed)))
        image = image->next;
    return image;
}

int plugin_image_borrow_copy(const char *name)
{
    plugin_image_borrowers++;
    const struct plugin_image *image = atomic_load_explicit(&plugin_image_copies, memory_order_acquire);
    while (image != NULL && image->name != name)
        image = image->earlier_copy;
    return image != NULL ? image->fd : -1;
}

void plugin_image_return_copy(void)
{
    plugin_image_borrowers--;
}

/* ---- Private copies ----
 *
 * Nobody else writes to a copy. It is an anonymous file (memfd), which needs no writable directory. dlopen reaches it
 * through /proc. If the system refuses either, it is a file in $TMPDIR or /tmp, which is unlinked after loading. */

/* MFD_NOEXEC_SEAL of Linux 6.3. It forbids execve but not mmap, and vm.memfd_noexec may demand it. */
enum { PLUGIN_COPY_NOEXEC_SEAL = 8 };

struct plugin_copy {
    int fd;
    bool is_temporary;   /* `path` is a temporary file, which must be unlinked */
    char path[PATH_MAX]; /* the name for dlopen. That identifies objects by name, so no two copies have the same path */
};

static uint32_t plugin_copy_serial;

/* Closes a copy, and unlinks its temporary file. Mappings of the copy stay valid. To keep the descriptor, set fd to -1
 * first. */
static void plugin_copy_close(struct plugin_copy *copy)
{
    if (copy->is_temporary)
        unlink(copy->path);
    if (copy->fd >= 0)
        close(copy->fd);
}

/* Writes the contents, and checks that they can be mapped as code: noexec mounts and security modules refuse that.
 * Returns 0 or an errno. */
static int plugin_copy_fill(int fd, mesh_bytes contents)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && contents.len > limit.rlim_cur)
        return EFBIG; /* the write would raise SIGXFSZ */
    for (size_t done = 0; done < contents.len;) {
        const ssize_t n = write(fd, (const char *)contents.data + done, contents.len - done);
        if (n < 0 && errno != EINTR)
            return errno;
        done += n > 0 ? (size_t)n : 0;
    }
    void *page = mmap(NULL, 1, PROT_READ | PROT_EXEC, MAP_PRIVATE, fd, 0);
    if (page == MAP_FAILED)
        return errno;
    munmap(page, 1);
    return 0;
}

/* Names the descriptor in /proc. Descriptor numbers are reused, so the path spells the serial number in binary, with
 * components that change nothing. It has the pid in place of "self" for the sake of a debugger, which opens it too. */
static int plugin_copy_name_in_proc(struct plugin_copy *copy)
{
    char pid[16] = "";
    if (readlink("/proc/self", pid, sizeof pid - 1) < 0)
        return errno;
    size_t len = (size_t)snprintf(copy->path, sizeof copy->path, "/proc/%s/fd/", pid);
    for (uint32_t bits = plugin_copy_serial; bits != 0; bits >>= 1)
        len += (size_t)snprintf(copy->path + len, sizeof copy->path - len, "%s", bits & 1 ? "./" : "/");
    snprintf(copy->path + len, sizeof copy->path - len, "%d", copy->fd);
    const int fd = open(copy->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    close(fd);
    return 0;
}

/* Completes a copy whose descriptor was just created, or closes it. Returns 0 or an errno. */
static int plugin_copy_finish(struct plugin_copy *copy, mesh_bytes contents)
{
    if (copy->fd < 0)
        return errno;
    int error = copy->is_temporary ? 0 : plugin_copy_name_in_proc(copy);
    if (error == 0)
        error = plugin_copy_fill(copy->fd, contents);
    if (error != 0)
        plugin_copy_close(copy);
    return error;
}

static int plugin_copy_to_memory(struct plugin_copy *copy, mesh_bytes contents, const char *name)
{
    copy->is_temporary = false;
    copy->fd = memfd_create(name, MFD_CLOEXEC | PLUGIN_COPY_NOEXEC_SEAL);
    if (copy->fd < 0 && errno == EINVAL)
        copy->fd = memfd_create(name, MFD_CLOEXEC);
    return plugin_copy_finish(copy, contents);
}

static int plugin_copy_to_directory(struct plugin_copy *copy, mesh_bytes contents, const char *name,
                                    const char *directory)
{
    const int len = snprintf(copy->path, sizeof copy->path, "%s/%s.%u.XXXXXX", directory, name, plugin_copy_serial);
    if (len < 0 || (size_t)len >= sizeof copy->path)
        return ENAMETOOLONG;
    copy->is_temporary = true;
    copy->fd = mkostemp(copy->path, O_CLOEXEC);
    return plugin_copy_finish(copy, contents);
}

/* Whether the program runs under Valgrind, which reads no symbols from an anonymous file. */
static bool plugin_copy_is_under_valgrind(void)
{
    const char *preloaded = getenv("LD_PRELOAD");
    return preloaded != NULL && strstr(preloaded, "vgpreload") != NULL;
}

/* Makes a copy whose pages may be executed. `name` is its label in /proc/PID/maps. On failure, returns false and sets
 * *why. Not thread-safe. */
static bool plugin_copy_open(struct plugin_copy *copy, mesh_bytes contents, const char *name, mesh_reason *why)
{
    char label[128];
    const char *directory = secure_getenv("TMPDIR");
    if (directory == NULL || directory[0] == '\0')
        directory = "/tmp";
    snprintf(label, sizeof label, "%.127s", name);
    plugin_copy_serial++;
    const int in_memory = plugin_copy_is_under_valgrind() ? ENOTSUP : plugin_copy_to_memory(copy, contents, label);
    const int in_directory = in_memory != 0 ? plugin_copy_to_directory(copy, contents, label, directory) : 0;
    if (in_directory != 0)
        reason_fail(why, "no executable copy can be made in /proc/self/fd (%s) or in %.200s (%s)", strerror(in_memory),
                    directory, strerror(in_directory));
    return in_directory == 0;
}

/* ---- Loading ---- */

static void plugin_image_explain_dlopen(const char *path, struct plugin_fault *fault)
{
    const char *why = dlerror();
    const size_t len = strlen(path);
    const bool named = strncmp(why, path, len) == 0 && strncmp(why + len, ": ", 2) == 0;
    /* This decides only whether a hint is added. */
    const bool lacks_function = strstr(why, "undefined symbol: mesh_") != NULL;
    plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "%s%s", named ? why + len + 2 : why,
                  lacks_function ? "; it may need a later release than Mesh " MESH_VERSION_STRING : "");
}

/* Calls dlopen. A plugin may be linked with another. The dynamic linker would not recognize that one's copy, and load
 * it a second time with static variables of its own, so the copy has the needed name during the call. */
static void *plugin_image_dlopen(const char *path, const struct elf_object *elf, struct plugin_fault *fault)
{
    struct plugin_image *needed[ELF_NEEDED_MAX] = {NULL};
    for (size_t i = 0; i < elf->needed_count; i++) {
        needed[i] = plugin_image_find_needed(elf->needed[i]);
        if (needed[i] != NULL && needed[i]->alias == NULL)
            needed[i]->alias = must_strdup(elf->needed[i]);
        if (needed[i] != NULL)
            plugin_image_rename(needed[i], needed[i]->alias);
    }
    void *handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (handle == NULL)
        plugin_image_explain_dlopen(path, fault);
    for (size_t i = 0; i < elf->needed_count; i++) {
        if (needed[i] != NULL)
            plugin_image_rename(needed[i], needed[i]->name);
        if (needed[i] != NULL && handle != NULL && needed[i]->pinned == NULL)
            needed[i]->pinned = must_strdup("another module file is linked with it");
    }
    return handle;
}

/* Whether the program has the file loaded in place, for example as the dependency of a library. */
static bool plugin_image_is_in_place(const char *name)
{
    void *handle = dlopen(name, RTLD_LAZY | RTLD_NOLOAD);
    if (handle == NULL)
        return false;
    const struct plugin_image *image = plugin_image_list;
    while (image != NULL && (image->handle != handle || image->copy == NULL))
        image = image->next;
    dlclose(handle); /* drops only the extra reference */
    return image == NULL;
}

/* Makes a copy, or returns false and the reason why the file can only be loaded in place. */
static bool plugin_image_make_copy(const char *name, const struct module_file *file, enum plugin_image_purpose purpose,
                                   struct plugin_copy *copy, mesh_reason *why)
{
    if (file->elf.uses_origin)
        *why = (mesh_reason){"it uses $ORIGIN"};
    else if (purpose == PLUGIN_IMAGE_LOAD && plugin_image_is_in_place(name))
        *why = (mesh_reason){"the program has already loaded it as a library"};
    else
        return plugin_copy_open(copy, (mesh_bytes){file->bytes, file->len}, basename(name), why);
    return false;
}

/* Keeps a descriptor of the copy, under the number in its name: a debugger that has seen it load opens it again. */
static void plugin_image_keep_copy(struct plugin_image *image, const struct module_file *file, struct plugin_copy *copy)
{
    image->copy = plugin_image_link_map(image->handle)->l_name;
    image->loaded_bytes = file->elf.loaded_bytes;
    if (fstat(copy->fd, &image->status) != 0)
        return;
    image->fd = copy->fd;
    copy->fd = -1;
    image->earlier_copy = plugin_image_copies;
    atomic_store_explicit(&plugin_image_copies, image, memory_order_release);
}

static struct plugin_image *plugin_image_add(void *handle, const char *path, const char *name,
                                             const struct module_file *file)
{
    struct plugin_image *image = must_calloc(1, sizeof *image);
    image->handle = handle;
    image->path = must_strdup(path);
    image->name = must_strdup(name);
    image->alias = must_strdup(file->elf.soname);
    image->id = file->id;
    image->fd = -1;
    image->shared_symbol = must_strdup(file->elf.unique != NULL ? file->elf.unique : "");
    build_init(&image->build, (uintptr_t)plugin_image_link_map(handle)->l_ld);
    const char *symbol;
    for (size_t index = 0, capacity = 0; (symbol = elf_next_actor(&file->elf, &index)) != NULL;) {
        const mesh_module *const *actor = dlsym(handle, symbol);
        if (image->actor_count == capacity)
            ARRAY_MUST_GROW(image->actors, capacity, 4);
        image->actors[image->actor_count++] = actor != NULL ? *actor : NULL;
    }
    image->next = plugin_image_list;
    plugin_image_list = image;
    return image;
}

/* Makes this library's symbols global, so that a plugin can resolve them. They are hidden if the host program loaded
 * the library with RTLD_LOCAL. */
static void plugin_image_export_library(void)
{
    Dl_info library;
    void *object = dladdr((const void *)(uintptr_t)plugin_image_open, &library) != 0
                       ? dlopen(library.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_GLOBAL)
                       : NULL;
    if (object != NULL)
        dlclose(object); /* drops only the extra reference */
}

static struct plugin_image *plugin_image_load(const char *path, const char *name, const struct module_file *file,
                                              enum plugin_image_purpose purpose, struct plugin_fault *fault)
{
    struct plugin_copy copy;
    mesh_reason why;
    const bool copied = plugin_image_make_copy(name, file, purpose, &copy, &why);
    if (!copied && purpose == PLUGIN_IMAGE_RELOAD) {
        plugin_reject(fault, MESH_PLUGIN_NOT_LOADABLE, "%s", why.text);
        return NULL;
    }
    plugin_image_export_library();
    void *handle = plugin_image_dlopen(copied ? copy.path : name, &file->elf, fault);
    struct plugin_image *image = handle != NULL ? plugin_image_add(handle, path, name, file) : NULL;
    if (image != NULL && copied)
        plugin_image_keep_copy(image, file, &copy);
    else if (image != NULL)
        image->pinned = must_strdup(why.text);
    if (copied)
        plugin_copy_close(&copy);
    return image;
}

static bool plugin_image_is_of(const struct plugin_image *image, const char *path, const struct module_file_id *id)
{
    return image->id.hash == id->hash &&
           ((image->id.device == id->device && image->id.inode == id->inode) || strcmp(image->path, path) == 0);
}

int plugin_image_open(const char *path, const char *name, const struct module_file *file,
                      enum plugin_image_purpose purpose, struct plugin_image **image, struct plugin_fault *fault)
{
    if (module_file_check_version(file, fault) != MESH_OK)
        return MESH_EPLUGIN;
    struct plugin_image *found = plugin_image_list;
    while (found != NULL &&
           !(plugin_image_is_of(found, path, &file->id) && (purpose == PLUGIN_IMAGE_LOAD || !found->accepted)))
        found = found->next;
    if (found == NULL)
        found = plugin_image_load(path, name, file, purpose, fault);
    if (found == NULL)
        return MESH_EPLUGIN;
    plugin_image_rename(found, found->name);
    *image = found;
    return MESH_OK;
}

void plugin_image_accept(struct plugin_image *image)
{
    struct link_map *object;
    if (!image->accepted && dlinfo(image->handle, RTLD_DI_LINKMAP, &object) == 0)
        literals_add_object(object->l_ld);
    image->accepted = true;
}

/* ---- Discarding and retiring ---- */

/* Unloads an image, because the dynamic linker would otherwise return this object for a corrected file of the same
 * name. */
static void plugin_image_unload(struct plugin_image *image)
{
    struct plugin_image **at = &plugin_image_list;
    while (*at != image)
        at = &(*at)->next;
    *at = image->next;
    dlclose(image->handle);
    build_fini(&image->build);
    free(image->actors);
    free(image->shared_symbol);
    free(image->pinned);
    free(image->alias);
    free(image->name);
    free(image->path);
    free(image);
}

void plugin_image_discard(struct plugin_image *image)
{
    if (image->accepted)
        return;
    if (image->copy == NULL) {
        plugin_image_unload(image);
        return;
    }
    plugin_image_rename(image, image->copy);
    plugin_image_retire(image);
}

void plugin_image_retire(struct plugin_image *image)
{
    struct stat now;
    const off_t from = (off_t)image->loaded_bytes;
    const int fd = atomic_exchange(&image->fd, -1);
    if (fd < 0 || plugin_image_borrowers > 0) /* a signal handler cannot be waited for, so the copy stays open */
        return;
    /* A program that closes all descriptors, to become a daemon, may have reused the number. */
    if (fstat(fd, &now) == 0 && now.st_dev == image->status.st_dev && now.st_ino == image->status.st_ino) {
        (void)!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, now.st_size - from);
        close(fd);
    }
}
