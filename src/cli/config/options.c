/* Copies each setting to the destination that settings.def names, and derives the options that are no plain copy. */
#include "cli/config/options.h"

#include <assert.h>
#include <stdio.h>

static void options_copy(struct settings_options *o, const struct settings *s, enum setting which)
{
    const struct setting_def *def = &setting_defs[which];
    const struct setting_value *v = &s->values[which];
    void *field = (char *)o + def->to.offset;
    if (def->kind == SETTING_KIND_LIST) {
        *(const char *const **)field = (const char *const *)v->list;
        *(size_t *)((char *)o + def->to.count_offset) = v->count;
    } else if (def->kind == SETTING_KIND_TEXT) {
        *(const char **)field = v->text;
    } else if (def->kind == SETTING_KIND_SWITCH) {
        *(bool *)field = settings_on(s, which);
    } else if (def->to.size == sizeof(uint16_t)) {
        *(uint16_t *)field = (uint16_t)settings_number(s, which);
    } else if (def->to.size == sizeof(uint32_t)) {
        *(uint32_t *)field = settings_u32(s, which);
    } else {
        assert(def->to.size == sizeof(uint64_t));
        *(uint64_t *)field = settings_number(s, which);
    }
}

static void options_add_strategy(struct settings_options *o, bool is_on, const char *strategy, const void *options)
{
    if (is_on)
        o->strategies[o->cluster.discovery_count++] = (mesh_discovery){strategy, options};
}

static void options_derive_discovery(struct settings_options *o, const struct settings *s)
{
    const char *domain = settings_text(s, SETTING_KUBERNETES_DNS_SRV_CLUSTER_DOMAIN);
    if (o->kubernetes_dns_srv.in_namespace != NULL && domain != NULL) {
        snprintf(o->in_namespace, sizeof o->in_namespace, "%s.svc.%s", o->kubernetes_dns_srv.in_namespace, domain);
        o->kubernetes_dns_srv.in_namespace = o->in_namespace;
    }
    o->local_epmd.epmd_port = o->erlang_hosts.epmd_port = o->cluster.epmd_port;
    o->old_gossip = o->gossip;
    o->old_gossip.secret = settings_text(s, SETTING_GOSSIP_OLD_SECRET);
    options_add_strategy(o, o->connect.count > 0, "epmd", &o->connect);
    options_add_strategy(o, settings_on(s, SETTING_GOSSIP), "gossip", &o->gossip);
    options_add_strategy(o, settings_on(s, SETTING_GOSSIP) && o->old_gossip.secret != NULL, "gossip", &o->old_gossip);
    options_add_strategy(o, settings_on(s, SETTING_EPMD), "epmd", &o->epmd);
    options_add_strategy(o, settings_on(s, SETTING_LOCAL_EPMD), "local_epmd", &o->local_epmd);
    options_add_strategy(o, settings_on(s, SETTING_ERLANG_HOSTS), "erlang_hosts", &o->erlang_hosts);
    options_add_strategy(o, settings_on(s, SETTING_KUBERNETES_DNS), "kubernetes_dns", &o->kubernetes_dns);
    options_add_strategy(o, settings_on(s, SETTING_KUBERNETES_DNS_SRV), "kubernetes_dns_srv", &o->kubernetes_dns_srv);
    options_add_strategy(o, settings_on(s, SETTING_DNS_POLL), "dns_poll", &o->dns_poll);
}

static void options_derive_trace(mesh_trace_options *o, const struct settings *s)
{
    o->default_one_in = (uint32_t)setting_defs[SETTING_OTLP_ONE_IN].default_value;
    if (s->values[SETTING_OTLP_ONE_IN].origin != FROM_DEFAULT && o->one_in == 0)
        o->one_in = MESH_NEVER;
    /* The user has spelled out the default. */
    if (s->values[SETTING_OTLP_SERVICE].origin != FROM_DEFAULT && o->service == NULL)
        o->service = setting_defs[SETTING_OTLP_SERVICE].default_text;
}

void options_init(struct settings_options *o, const struct settings *s)
{
    *o = (struct settings_options){.node = {.size = sizeof o->node},
                                   .cluster = {.size = sizeof o->cluster, .discovery = o->strategies},
                                   .gateway = {.size = sizeof o->gateway},
                                   .trace = {.size = sizeof o->trace, .optional = true, .read_environment = true}};
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const bool stays_unset = setting_defs[i].subject == SUBJECT_TRACES && s->values[i].origin == FROM_DEFAULT;
        if (setting_defs[i].to.size > 0 && !stays_unset)
            options_copy(o, s, i);
    }
    o->node.no_spin = o->node.spin_us == 0;
    o->node.check_read_only = o->node.guard_states;
    o->node.log = settings_number(s, SETTING_LOG_FORMAT) == SETTING_FORMAT_JSON ? mesh_log_json : NULL;
    o->cluster.net_ticktime_ms = settings_u32(s, SETTING_NET_TICKTIME) * 1000;
    o->cluster.overlapping_partitions = !settings_on(s, SETTING_PREVENT_OVERLAPPING);
    o->gateway.starting = !settings_on(s, SETTING_HTTP_WHEN_READY);
    if (o->gateway.public_address == NULL)
        o->gateway.jwt_key_file = NULL; /* without the public port, the key file is only for `mesh token` */
    if (s->values[SETTING_SOCKET_MESSAGE_BYTES].origin == FROM_DEFAULT)
        o->gateway.socket_message_bytes = 0; /* leaves the default to the gateway, which has another one for hooks */
    options_derive_discovery(o, s);
    options_derive_trace(&o->trace, s);
}
