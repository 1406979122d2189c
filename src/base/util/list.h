/* Intrusive circular doubly linked list. The same struct serves as the head and as the link in each element. */
#ifndef BASE_UTIL_LIST_H
#define BASE_UTIL_LIST_H

#include <stdbool.h>
#include <stddef.h>

struct list {
    struct list *prev, *next; /* an empty head points to itself; both are NULL in an element that is in no list */
};

static inline void list_init(struct list *list)
{
    list->prev = list->next = list;
}

static inline bool list_is_empty(const struct list *list)
{
    return list->next == list;
}

static inline void list_append(struct list *list, struct list *link)
{
    link->prev = list->prev;
    link->next = list;
    list->prev->next = link;
    list->prev = link;
}

/* Removes an element, which must be in a list. */
static inline void list_unlink(struct list *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
    link->prev = link->next = NULL;
}

/* Removes an element from its list. Does nothing if it is in no list. */
static inline void list_remove(struct list *link)
{
    if (link->next != NULL)
        list_unlink(link);
}

/* Moves all elements of `from` to the front of list. */
static inline void list_prepend_all(struct list *list, struct list *from)
{
    if (list_is_empty(from))
        return;
    from->prev->next = list->next;
    list->next->prev = from->prev;
    list->next = from->next;
    from->next->prev = list;
    list_init(from);
}

/* Returns the element that has `link` at this offset, or NULL if `link` is the head. */
static inline void *list_element(const struct list *list, struct list *link, size_t offset)
{
    return link != list ? (char *)link - offset : NULL;
}

#define LIST_AFTER(link, list, type, member) ((type *)list_element(list, (link)->next, offsetof(type, member)))

// NOLINTBEGIN(bugprone-macro-parentheses): they declare variables
/* Declares `type *each`, and runs the next statement for each element. `member` names the element's link. `list` is
 * evaluated in every round. The statement must not remove `each`, unless it then leaves the loop. */
#define LIST_FOR_EACH(type, each, list, member)                                                                        \
    for (type *each = LIST_AFTER(list, list, type, member); each != NULL;                                              \
         each = LIST_AFTER(&each->member, list, type, member))

/* Loops over a list like LIST_FOR_EACH, but the body may remove and free `each`. It must not remove the next one. */
#define LIST_FOR_EACH_SAFE(type, each, list, member)                                                                   \
    for (type *each = LIST_AFTER(list, list, type, member), *after_##each = NULL;                                      \
         each != NULL && (after_##each = LIST_AFTER(&each->member, list, type, member), true); each = after_##each)
// NOLINTEND(bugprone-macro-parentheses)

#endif
