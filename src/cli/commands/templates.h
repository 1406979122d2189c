/* The files that `mesh new` writes, as they are in src/cli/templates/; the build makes them part of the program. */
#ifndef CLI_COMMANDS_TEMPLATES_H
#define CLI_COMMANDS_TEMPLATES_H

#include "http/embedded.h"

extern const struct embedded template_module, template_test, template_makefile, template_readme, template_elixir,
    template_gitignore;

#endif
