/* The builds of `mesh dev`, and the module files that they produce. */
#ifndef CLI_DEV_BUILD_H
#define CLI_DEV_BUILD_H

#include "cli/dev/watch.h"

/* The configuration and state of the builds. It starts zeroed. */
struct dev_build {
    const char *command; /* the shell command that builds; if NULL, make or CMake runs */
    bool asan;
    bool uses_cmake; /* at the last build, there was neither a command nor a Makefile */
    bool has_target; /* at the last build, the project had the target mesh-dev */
};

/* Returns true if the working directory has a Makefile or a CMakeLists.txt. */
bool dev_build_has_project(void);

/* Builds, with the output on stderr. Returns false if the build fails, takes too long, or is interrupted. */
bool dev_build_run(struct dev_build *b, struct dev_watch *w);

/* Appends the paths of the shared objects in the places where the last build may have left them. */
void dev_build_list_outputs(const struct dev_build *b, struct dev_words *outputs);

/* Returns the output in DEV_FOLDER that has the file name of a configured module, or else that module. */
const char *dev_build_find_output(const struct dev_words *outputs, const char *module);

/* Reads the outputs, and appends those that declare modules. A damaged file counts if it is among the `loaded`. */
void dev_build_select_modules(const struct dev_words *outputs, const struct dev_words *loaded,
                              struct dev_words *modules);

/* Appends the capabilities that module files serve by default, each once. */
void dev_build_list_capabilities(const struct dev_words *modules, struct dev_words *capabilities);

/* Sets the environment in which this program can load modules with sanitizers. Call it in the node's process. */
void dev_build_preload_sanitizers(void);

#endif
