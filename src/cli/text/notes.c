/* See notes.h. */
#include "cli/text/notes.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

#include <mesh/process.h>

#include "cli/text/forms.h"

static bool notes_are_json;

void notes_as_json(void)
{
    notes_are_json = true;
}

void notes_say(mesh_log_level level, const char *verb, const char *format, ...)
{
    char text[2 * FORM_TEXT_MAX_BYTES]; /* a setting, and what is wrong with it */
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (notes_are_json)
        mesh_log_json(NULL, &(mesh_log_event){.level = level, .wall_ms = mesh_now_ms(), .message = text});
    else
        fprintf(stderr, "mesh %s: %s\n", verb, text);
}
