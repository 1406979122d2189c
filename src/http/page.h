/* The files of the dashboard, as they are in src/http/page/: plain HTML, CSS and JavaScript, which ask for /admin/...
 * (question.h). They hold nothing of the cluster, so that everybody may have them. */
#ifndef HTTP_PAGE_H
#define HTTP_PAGE_H

#include "http/embedded.h"

struct page_file {
    const char *path; /* in a request */
    const char *type;
    const struct embedded *content;
};

/* The file of a path; NULL: there is none. */
const struct page_file *page_find(const char *path);

/* What the page may do, as a Content-Security-Policy: load these files, and ask where it came from. No string can
 * become markup. */
#define PAGE_POLICY                                                                                                    \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "   \
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

/* Made by the build. */
extern const struct embedded page_index, page_style, page_icon, page_main, page_ask, page_build, page_values,
    page_chart, page_history, page_overview, page_processes, page_process, page_ring, page_waiting, page_search,
    page_graph, page_log, page_explain, page_errors;

#endif
