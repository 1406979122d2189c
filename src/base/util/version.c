/* Reports the library's version at run time. Any thread may call it. */
#include <mesh/version.h>

const char *mesh_version(void)
{
    return MESH_VERSION_STRING;
}
