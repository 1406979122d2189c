/* Mesh: virtual actors for C and C++. A C program includes mesh/actor.h, which adds typed actors to this header.
 *
 *     struct counter { int total; };
 *     MESH_FIELDS(counter, total);
 *     MESH_METHODS(counter, "Counter", (int, add, (int)));
 *
 *     int counter_add(struct counter *c, int amount, int *total)
 *     {
 *         *total = c->total += amount;
 *         return MESH_OK;
 *     }
 *
 *     MESH_ACTOR(counter);
 *
 *     mesh_request apples = {.capability = "shop", .id = mesh_str("apples")};
 *     mesh_node *node;
 *     int total;
 *     mesh_node_start(NULL, &node);
 *     mesh_register_module(node, &counter_module);
 *     mesh_register_capability(node, "shop", NULL);
 *     mesh_invoke(node, &apples, NULL, counter_add, 1, &total);
 *     mesh_node_stop(node);
 *
 * A function that can fail returns MESH_OK or an error; the example omits those checks. Most programs need only these:
 *
 *     a node            mesh_node_start, mesh_register_module, mesh_register_capability, mesh_node_stop
 *     a cluster         mesh_cluster_join, mesh_wait_for
 *     callers           mesh_invoke, mesh_castf, mesh_message, mesh_strerror
 *     methods           mesh_refusef, mesh_push, mesh_textf, mesh_process_node, mesh_send_afterf, mesh_blocking
 *     other messages    mesh_callf, mesh_result_release, mesh_match, mesh_replyf
 *     durable handlers  mesh_postf, mesh_remindf, mesh_commit, mesh_roll_backf, mesh_forget
 *
 * The headers in mesh/ cover:
 *
 *     nodes             node, cluster, discovery, placement, store, plugin, reload
 *     processes         module, process, call, messages, groups, supervisor
 *     durable state     durable, cron, table, find
 *     values            term, pattern, fields, json, bytes
 *     outside world     clients, fetch, services, http, describe
 *     operation         error, log, stats, health, trace, quarantine, version
 *
 * Include these yourself: mesh/gateway.h for the HTTP server, mesh/endpoint.h for a gateway of your own, mesh/admin.h,
 * mesh/check.h and mesh/transfer.h for tools, and mesh_test.h for the test kit. */
#ifndef MESH_H
#define MESH_H

#include <mesh/bytes.h>
#include <mesh/call.h>
#include <mesh/clients.h>
#include <mesh/cluster.h>
#include <mesh/cron.h>
#include <mesh/describe.h>
#include <mesh/discovery.h>
#include <mesh/durable.h>
#include <mesh/error.h>
#include <mesh/fetch.h>
#include <mesh/fields.h>
#include <mesh/find.h>
#include <mesh/groups.h>
#include <mesh/health.h>
#include <mesh/http.h>
#include <mesh/json.h>
#include <mesh/log.h>
#include <mesh/messages.h>
#include <mesh/module.h>
#include <mesh/node.h>
#include <mesh/placement.h>
#include <mesh/plugin.h>
#include <mesh/process.h>
#include <mesh/quarantine.h>
#include <mesh/reload.h>
#include <mesh/services.h>
#include <mesh/stats.h>
#include <mesh/store.h>
#include <mesh/supervisor.h>
#include <mesh/table.h>
#include <mesh/term.h>
#include <mesh/trace.h>
#include <mesh/version.h>

#endif
