/* A restricted peer's right to call, for the layers below the node. node/core/rights.c makes every decision.
 *
 * A struct access is immutable and lasts as long as the node. So a publisher can use it without a lock, and a queued
 * message keeps the rights of its sender after the link has ended. NULL stands for a peer that may call everything.
 * Thread-safe. */
#ifndef NET_OTP_ACCESS_H
#define NET_OTP_ACCESS_H

#include <stdbool.h>

#include <mesh/term.h>

/* The kinds of things that an access rule can withhold. */
enum access_item {
    ACCESS_PUBLICATION_TO,   /* a protected process's publication is withheld from the peer */
    ACCESS_PUBLICATION_FROM, /* the peer's publication is withheld from a protected subscriber */
    ACCESS_MEMBERS_TO,       /* a protected member of a group is hidden from the peer */
    ACCESS_MEMBERS_FROM,     /* the peer's members of a group are hidden from a protected process */
    ACCESS_MESSAGE,          /* the peer's message or other signal is withheld from a protected process */
    ACCESS_FOREIGN_CALL,     /* the peer's call that asks for a reply to another node */
    ACCESS_EXPORT,           /* the peer's call of an exported function */
    ACCESS_ITEMS
};

struct access {
    bool (*may_call)(const struct access *a, const char *capability);
    /* Counts a withheld item, and logs it at a limited rate. capability may be NULL. */
    void (*report)(struct access *a, mesh_bytes peer, const char *capability, enum access_item item);
};

/* Whether a message may pass between the peer and a process of this capability. capability is NULL for code that runs
 * outside any process. */
static inline bool access_allows(const struct access *a, const char *capability)
{
    return a == NULL || capability == NULL || a->may_call(a, capability);
}

/* Like access_allows, and reports a refusal. */
static inline bool access_admits(struct access *a, mesh_bytes peer, const char *capability, enum access_item item)
{
    if (access_allows(a, capability))
        return true;
    a->report(a, peer, capability, item);
    return false;
}

#endif
