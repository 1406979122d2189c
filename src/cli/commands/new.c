/* mesh new: creates a project directory with a module, its test, build files, a README and perhaps a page.
 *
 * The files are the embedded templates with placeholders such as @NAME@ substituted. The directory must not exist, and
 * is removed again if any write fails. */
#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/commands/invocation.h"
#include "gateway/routes/embedded.h"

enum { CLI_NEW_NAME_MAX_BYTES = 48, MODULE_MAX_BYTES = 200 };

struct cli_new_project {
    const char *name, *elixir;
    char module[MODULE_MAX_BYTES + 1];
    bool cpp, live, cmake;
};

static const char cli_new_description[] =
    "Creates the directory NAME with a typed actor in C, its test, a Makefile, a Dockerfile and a README.md. NAME is\n"
    "also the capability. It begins with a letter and contains only lower-case letters, digits and _.\n";

static const struct flag cli_new_flags[] = {
    {"live", NULL, "writes a module with live clients, and a web page for it; run it with mesh dev",
     FLAG_FIELD(struct cli_new_project, live)},
    {"cpp", NULL, "writes the module and its test in C++", FLAG_FIELD(struct cli_new_project, cpp)},
    {"cmake", NULL, "writes a CMakeLists.txt instead of the Makefile", FLAG_FIELD(struct cli_new_project, cmake)},
    {"elixir", "MODULE",
     "Elixir name of the module, such as MyApp.Pricer (default: derived from NAME, so price_list becomes PriceList); "
     "without --live, the README gets Elixir examples",
     FLAG_FIELD(struct cli_new_project, elixir)},
    {0}};

static bool cli_new_is_name(const char *text)
{
    const size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789_");
    return text[len] == '\0' && len <= CLI_NEW_NAME_MAX_BYTES && islower((unsigned char)text[0]);
}

/* Validates an Elixir alias: capitalized segments separated by dots. */
static bool cli_new_is_module(const char *text)
{
    size_t len = strlen(text);
    bool good = len > 0 && len <= MODULE_MAX_BYTES, begins = true;
    for (size_t i = 0; i < len && good; i++) {
        const unsigned char c = (unsigned char)text[i];
        if (begins)
            good = isupper(c);
        else
            good = isalnum(c) || c == '_' || c == '.';
        begins = c == '.';
    }
    return good && !begins;
}

/* Converts price_list to PriceList, as Elixir does. */
static void cli_new_camelize(const char *name, char *module)
{
    bool begins = true;
    for (; *name != '\0'; name++) {
        if (*name != '_')
            *module++ = (char)(begins ? toupper((unsigned char)*name) : *name);
        begins = *name == '_';
    }
    *module = '\0';
}

/* The traits of a project, as bits. */
enum {
    CLI_NEW_ANY = 0,
    CLI_NEW_C = 1,
    CLI_NEW_CPP = 2,
    CLI_NEW_PLAIN = 4,
    CLI_NEW_LIVE = 8,
    CLI_NEW_MAKE = 16,
    CLI_NEW_CMAKE = 32,
    CLI_NEW_ELIXIR = 64,
};

enum { CLI_NEW_MAX_PARTS = 6 };

/* A file consists of the parts whose traits the project has. Without any, it is not written. */
static const struct cli_new_file {
    const char *path; /* a leading * stands for the project's name */
    struct cli_new_part {
        const char *text; /* the name of a file in templates/, or NULL after the last part */
        unsigned traits;
    } parts[CLI_NEW_MAX_PARTS + 1];
} cli_new_files[] = {
    {"*.c", {{"module.c", CLI_NEW_C | CLI_NEW_PLAIN}, {"live.c", CLI_NEW_C | CLI_NEW_LIVE}}},
    {"*_test.c", {{"module_test.c", CLI_NEW_C | CLI_NEW_PLAIN}, {"live_test.c", CLI_NEW_C | CLI_NEW_LIVE}}},
    {"*.cpp", {{"module.cpp", CLI_NEW_CPP | CLI_NEW_PLAIN}, {"live.cpp", CLI_NEW_CPP | CLI_NEW_LIVE}}},
    {"*_test.cpp", {{"module_test.cpp", CLI_NEW_CPP | CLI_NEW_PLAIN}, {"live_test.cpp", CLI_NEW_CPP | CLI_NEW_LIVE}}},
    {"Makefile",
     {{"Makefile", CLI_NEW_MAKE},
      {"rules_c.mk", CLI_NEW_MAKE | CLI_NEW_C},
      {"rules_cpp.mk", CLI_NEW_MAKE | CLI_NEW_CPP}}},
    {"CMakeLists.txt",
     {{"project_c.cmake", CLI_NEW_CMAKE | CLI_NEW_C}, {"project_cpp.cmake", CLI_NEW_CMAKE | CLI_NEW_CPP}}},
    {"README.md",
     {{"README.md", CLI_NEW_PLAIN},
      {"README_live.md", CLI_NEW_LIVE},
      {"elixir.md", CLI_NEW_PLAIN | CLI_NEW_ELIXIR},
      {"build_make.md", CLI_NEW_MAKE},
      {"build_cmake.md", CLI_NEW_CMAKE},
      {"image.md", CLI_NEW_ANY}}},
    {".gitignore", {{"gitignore", CLI_NEW_ANY}}},
    {"Dockerfile", {{"Dockerfile", CLI_NEW_ANY}}},
    {".dockerignore", {{"dockerignore", CLI_NEW_ANY}}},
    {"mesh.yml", {{"mesh.yml", CLI_NEW_ANY}}},
    {"image.yml", {{"image.yml", CLI_NEW_ANY}, {"image_live.yml", CLI_NEW_LIVE}}},
    {"page/index.html", {{"index.html", CLI_NEW_LIVE}}},
    {"page/style.css", {{"style.css", CLI_NEW_LIVE}}},
    {"page/live.js", {{"live.js", CLI_NEW_LIVE}}},
    {"page/phoenix.js", {{"phoenix.js", CLI_NEW_LIVE}}},
};

static bool cli_new_has_part(const struct cli_new_project *p, const struct cli_new_part *part)
{
    const int traits = (p->cpp ? CLI_NEW_CPP : CLI_NEW_C) | (p->live ? CLI_NEW_LIVE : CLI_NEW_PLAIN) |
                       (p->cmake ? CLI_NEW_CMAKE : CLI_NEW_MAKE) | (p->elixir != NULL ? CLI_NEW_ELIXIR : 0);
    return (part->traits & (unsigned)traits) == part->traits;
}

/* Returns the project's next file, its first after NULL, or NULL after its last. */
static const struct cli_new_file *cli_new_next(const struct cli_new_project *p, const struct cli_new_file *file)
{
    for (file = file != NULL ? file + 1 : cli_new_files; file < cli_new_files + ARRAY_LENGTH(cli_new_files); file++)
        for (const struct cli_new_part *part = file->parts; part->text != NULL; part++)
            if (cli_new_has_part(p, part))
                return file;
    return NULL;
}

enum { PATH_SIZE = 2 * CLI_NEW_NAME_MAX_BYTES + 32 };

static const char *cli_new_path_of(const struct cli_new_file *file, const struct cli_new_project *p, char *path)
{
    const bool is_named = file->path[0] == '*';
    snprintf(path, PATH_SIZE, "%s/%s%s", p->name, is_named ? p->name : "", file->path + is_named);
    return path;
}

/* Writes a template with the names substituted. The caller checks ferror(out). */
static void cli_new_put(FILE *out, const char *file, const struct cli_new_project *p)
{
    static const char cmake_test[] = "cmake -B build -D CMAKE_BUILD_TYPE=RelWithDebInfo && cmake --build build && "
                                     "ctest --test-dir build --output-on-failure";
    const struct embedded *text = embedded_find(embedded_templates, file);
    assert(text != NULL);
    const struct {
        const char *placeholder, *name;
    } names[] = {{"@NAME@", p->name},
                 {"@MODULE@", p->module},
                 {"@FLAGS@", p->cpp ? "CXXFLAGS" : "CFLAGS"},
                 {"@COMPILER@", p->cpp ? "CXX" : "CC"},
                 {"@EXTENSION@", p->cpp ? "cpp" : "c"},
                 /* A target gets a suffix because CMake reserves names such as `test`. A name that begins with "lib"
                  * gets none, since `mesh dev` keeps that prefix only if a target has the file's name. */
                 {"@SUFFIX@", strncmp(p->name, "lib", 3) == 0 ? "" : "_module"},
                 {"@OUT@", p->cmake ? "build/" : ""},
                 {"@TEST@", p->cmake ? cmake_test : "make test"},
                 {"@PUBLISH@", p->live ? " -p 4000:4000" : ""},
                 {"@RUN@", p->live ? " --store \"$$PWD/run.db\" --http 127.0.0.1:4000 --http-page page" : ""}};
    for (size_t at = 0; at < text->len;) {
        size_t skip = 0;
        for (size_t i = 0; i < sizeof names / sizeof names[0] && skip == 0; i++) {
            const size_t len = strlen(names[i].placeholder);
            if (len <= text->len - at && memcmp(text->bytes + at, names[i].placeholder, len) == 0) {
                fputs(names[i].name, out);
                skip = len;
            }
        }
        if (skip == 0)
            fputc(text->bytes[at], out);
        at += skip ? skip : 1;
    }
}

/* Returns false with errno set on failure, and may leave a partial file. */
static bool cli_new_write_file(const char *path, const struct cli_new_file *file, const struct cli_new_project *p)
{
    FILE *out = fopen(path, "wxe");
    if (out == NULL)
        return false;
    for (const struct cli_new_part *part = file->parts; part->text != NULL; part++)
        if (cli_new_has_part(p, part))
            cli_new_put(out, part->text, p);
    const bool is_written = !ferror(out);
    return fclose(out) == 0 && is_written;
}

static int cli_new_fail(const char *path)
{
    return command_fail(&command_new, "%s: %s; nothing was written", path, strerror(errno));
}

static int cli_new_write_project(const struct cli_new_project *p)
{
    char path[PATH_SIZE], page[PATH_SIZE];
    int code = EXIT_DONE;
    if (mkdir(p->name, 0777) != 0)
        return cli_new_fail(p->name);
    snprintf(page, sizeof page, "%s/page", p->name);
    if (p->live)
        (void)mkdir(page, 0777); /* if this fails, the write of the folder's first file fails too */
    for (const struct cli_new_file *file = NULL; code == EXIT_DONE && (file = cli_new_next(p, file)) != NULL;)
        if (!cli_new_write_file(cli_new_path_of(file, p, path), file, p))
            code = cli_new_fail(path);
    for (const struct cli_new_file *file = NULL; (file = cli_new_next(p, file)) != NULL;)
        if (code == EXIT_DONE)
            puts(cli_new_path_of(file, p, path));
        else
            unlink(cli_new_path_of(file, p, path));
    if (code != EXIT_DONE) {
        rmdir(page);
        rmdir(p->name);
    } else if (p->live || p->cmake) {
        printf("The module is %s. Try it: cd %s && mesh dev\n", p->module, p->name);
    } else {
        printf("The module is %s. Try it: make -C %s test\n", p->module, p->name);
    }
    return code;
}

static int cli_new_run(struct invocation *in)
{
    struct cli_new_project *p = in->options;
    p->name = in->words[0];
    if (!cli_new_is_name(p->name))
        return command_bad_value(
            &command_new, p->name,
            "expected a name of 1 to 48 lower-case letters, digits and _ that begins with a letter");
    if (p->elixir == NULL)
        cli_new_camelize(p->name, p->module);
    else if (cli_new_is_module(p->elixir) && strncmp(p->elixir, "Elixir.", strlen("Elixir.")) != 0)
        snprintf(p->module, sizeof p->module, "%s", p->elixir);
    else
        return command_bad_value(&command_new, p->elixir,
                                 "expected an Elixir module name such as MyApp.Pricer after --elixir");
    return cli_new_write_project(p);
}

const struct command command_new = {
    "new",
    "NAME [--live] [--cpp] [--cmake] [--elixir MODULE]",
    "Create a project with a module and its test",
    cli_new_description,
    .words = {.min = 1, .max = 1, .missing = "a name", .surplus = "expected one name, got %s"},
    .flags = cli_new_flags,
    .options_size = sizeof(struct cli_new_project),
    .run = cli_new_run};
