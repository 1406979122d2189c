/* The `mesh` program: finds the verb, and gives it the rest of the command line. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/config/verb.h"
#include "cli/text/screen.h"
#include "cli/text/terminal.h"
#include "cli/text/words.h"

static const struct verb *const main_verbs[] = {
    &verb_run,   &verb_shell,        &verb_nodes,  &verb_capabilities, &verb_ring,   &verb_call, &verb_cast,
    &verb_show,  &verb_ids,          &verb_forget, &verb_stats,        &verb_ps,     &verb_top,  &verb_dashboard,
    &verb_drain, &verb_check_config, &verb_epmd,   &verb_backup,       &verb_rescue, &verb_new,  &verb_certificates};

enum { MAIN_VERBS = sizeof main_verbs / sizeof main_verbs[0] };

static void main_usage(FILE *to)
{
    fputs("usage: mesh VERB [FLAGS]\n\n", to);
    for (size_t i = 0; i < MAIN_VERBS; i++)
        fprintf(to, "  %-14s %s\n", main_verbs[i]->name, main_verbs[i]->summary);
    fputs("\nmesh VERB --help says more about one; mesh --version\n"
          "Exit code: 0 done, 1 failed, 2 the command line or the configuration is invalid\n",
          to);
}

static int main_help(const struct verb *verb)
{
    char *text = NULL;
    size_t len = 0, width = SIZE_MAX, height;
    FILE *to = open_memstream(&text, &len);
    if (to == NULL)
        return EXIT_FAILED;
    fprintf(to, "usage: mesh %s %s\n\n%s.\n", verb->name, verb->words, verb->summary);
    if (verb->help)
        verb->help(to);
    fclose(to);
    if (terminal_is(stdout))
        screen_size(&width, &height);
    words_fold(text, width, stdout);
    free(text);
    return verb_end(verb, EXIT_DONE);
}

/* Whether a word asks for help; behind "--" it is a word like others. */
static bool main_wants_help(int count, char **words)
{
    bool wants = false;
    for (int i = 0; i < count && strcmp(words[i], "--") != 0 && !wants; i++)
        wants = strcmp(words[i], "--help") == 0 || strcmp(words[i], "-h") == 0;
    return wants;
}

static int main_unknown(const char *word)
{
    struct guess guess;
    char quote[QUOTE_SIZE];
    guess_begin(&guess, word);
    for (size_t i = 0; i < MAIN_VERBS; i++)
        guess_offer(&guess, main_verbs[i]->name);
    fprintf(stderr, "mesh: there is no %s %s", word[0] == '-' ? "flag" : "verb",
            words_quote(word, strlen(word), quote, sizeof quote));
    if (guess.best)
        fprintf(stderr, "; did you mean %s?", guess.best);
    fputs("\nmesh --help lists the verbs\n", stderr);
    return EXIT_USAGE;
}

int main(int argc, char **argv)
{
    words_use_utf8();
    if (argc < 2) {
        main_usage(stderr);
        return EXIT_USAGE;
    }
    const char *word = argv[1];
    if (strcmp(word, "help") == 0 && argc == 3) { /* as git and others have it: mesh help VERB is mesh VERB --help */
        word = argv[2];
        argv[2] = "--help";
    }
    if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0) {
        main_usage(stdout);
        return fflush(stdout) == 0 ? EXIT_DONE : EXIT_FAILED;
    }
    if (strcmp(word, "--version") == 0) {
        puts("mesh " MESH_VERSION);
        return fflush(stdout) == 0 ? EXIT_DONE : EXIT_FAILED;
    }
    for (size_t i = 0; i < MAIN_VERBS; i++) {
        struct args args;
        if (strcmp(main_verbs[i]->name, word) != 0)
            continue;
        if (main_wants_help(argc - 2, argv + 2))
            return main_help(main_verbs[i]);
        args_init(&args, argc - 2, argv + 2);
        return main_verbs[i]->run(&args);
    }
    return main_unknown(word);
}
