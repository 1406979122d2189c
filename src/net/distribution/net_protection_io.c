/* Applies the rules of fallback.h to a connection: starts TLS with the certificate or the cookie key, or lets the
 * handshake run without it. Runs on worker 0. */
#include "base/util/defs/cookie.h"
#include "net/distribution/codec/flags.h"
#include "net/distribution/net_io.h"

struct fallback_options protection_options_of(const struct attempt *s)
{
    const struct net_options *o = &s->net->options;
    return (struct fallback_options){.has_certificate = s->net->credentials != NULL,
                                     .allow_plain = o->allow_plain,
                                     .has_old_cookie = o->old_cookie.len > 0,
                                     .has_short_cookie = cookie_is_short(o->cookie) || cookie_is_short(o->old_cookie),
                                     .needs_serving_state = s->net->needs_serving_state,
                                     .is_local = s->is_local};
}

static void protection_omit_tls(struct attempt *s, enum handshake_transport transport)
{
    s->config.transport = transport;
    s->config.tls_flags = fallback_tls_flags(protection_options_of(s));
}

/* Starts TLS on the attempt's connection. Returns false if OpenSSL fails. The context for the cookie key is created at
 * its first use, because a cluster on one machine never needs it. */
static bool protection_start_tls(struct attempt *s, bool with_certificate, struct tls_options *options)
{
    struct net *net = s->net;
    if (with_certificate)
        net_reload_credentials(net);
    else if (net->key_context == NULL)
        net->key_context = cookie_key_make_context();
    options->context = with_certificate ? credentials_context(net->credentials) : net->key_context;
    s->config.transport = HANDSHAKE_TLS;
    s->channel.tls = options->context != NULL ? tls_create(options) : NULL;
    return s->channel.tls != NULL;
}

enum refusal protection_dial(struct attempt *s)
{
    const struct fallback_options options = protection_options_of(s);
    const struct net_options *o = &s->net->options;
    struct tls_options tls = {.host = names_host(mesh_str(s->name))};
    if (s->plan.protection < fallback_minimum(options))
        s->plan.protection = fallback_minimum(options);
    if (s->plan.is_probe || s->plan.protection == PROTECTION_NONE) {
        protection_omit_tls(s, s->plan.is_probe ? HANDSHAKE_NOT_PLAIN : HANDSHAKE_PLAIN);
        return REFUSAL_NONE;
    }
    if (s->plan.protection == PROTECTION_KEY) {
        if (!fallback_has_key(options))
            return REFUSAL_SHORT_COOKIE;
        tls.key.cookie = s->plan.old_cookie ? o->old_cookie : o->cookie;
        /* The hello is padded for BEAM nodes, except where the peer is known to support the cookie key. */
        tls.key.pads = !o->allow_plain && s->resumes == 0 && s->checks == 0;
    }
    return protection_start_tls(s, s->plan.protection == PROTECTION_CERTIFICATE, &tls) ? REFUSAL_NONE : REFUSAL_TLS;
}

bool protection_accept(struct attempt *s, uint8_t first_byte)
{
    const struct fallback_options options = protection_options_of(s);
    const struct net_options *o = &s->net->options;
    struct tls_options tls = {.serving_state = s->config.serving_state};
    if (first_byte != HANDSHAKE_TLS_HELLO && first_byte != HANDSHAKE_TLS_ALERT) {
        protection_omit_tls(s, fallback_minimum(options) == PROTECTION_NONE ? HANDSHAKE_PLAIN : HANDSHAKE_NOT_PLAIN);
        return true;
    }
    if (fallback_has_key(options))
        tls.key = (struct cookie_key){.cookie = o->cookie, .old_cookie = o->old_cookie};
    return protection_start_tls(s, options.has_certificate, &tls);
}

enum protection protection_of(const struct attempt *s)
{
    if (s->channel.tls == NULL)
        return PROTECTION_NONE;
    return tls_uses_key(s->channel.tls) ? PROTECTION_KEY : PROTECTION_CERTIFICATE;
}

struct net_link_origin protection_origin_of(const struct attempt *s)
{
    struct fallback_options strict = protection_options_of(s);
    strict.allow_plain = false;
    return (struct net_link_origin){.protection = protection_of(s),
                                    .plain = protection_of(s) < fallback_minimum(strict),
                                    .old_cookie = s->handshake.old_cookie,
                                    .hidden = !(s->handshake.peer_flags & DIST_PUBLISHED),
                                    .serving_state = s->handshake.peer_serving_state};
}

bool protection_suits_link(const struct attempt *s, const struct net_link *link)
{
    const enum protection first = link->origin.protection, now = protection_of(s);
    return now == first || (first == PROTECTION_NONE && now == PROTECTION_KEY);
}

void protection_note_plain_peer(const struct attempt *s)
{
    struct net_outsider peer = {.refused_ms = clock_now_ms()};
    memcpy(peer.name, s->handshake.peer, sizeof peer.name);
    socket_text(&s->address, peer.address);
    pthread_mutex_lock(&s->net->lock);
    s->net->plain_peer = peer;
    pthread_mutex_unlock(&s->net->lock);
}
