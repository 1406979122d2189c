/* Mesh: virtual actors for C and C++. This is the only header that a C program needs to include. */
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
