/* A library for LD_PRELOAD that makes the machine's memory appear as $MEMORY_MIB, if that is set. */
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

long sysconf(int name)
{
    const char *mib = getenv("MEMORY_MIB");
    void *next = dlsym(RTLD_NEXT, "sysconf");
    long (*real)(int);
    memcpy((void *)&real, (const void *)&next, sizeof real);
    return name == _SC_PHYS_PAGES && mib != NULL ? (strtol(mib, NULL, 10) << 20) / real(_SC_PAGESIZE) : real(name);
}
