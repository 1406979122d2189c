/* The project templates for `mesh new`. The build embeds the files of the templates/ directory in the program. */
#ifndef CLI_COMMANDS_TEMPLATES_H
#define CLI_COMMANDS_TEMPLATES_H

#include "http/embedded.h"

extern const struct embedded template_module, template_test, template_makefile, template_readme, template_elixir,
    template_gitignore;

#endif
