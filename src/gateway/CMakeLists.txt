# The HTTP server, its WebSockets and its ports. They use only the public API, and they alone need llhttp and jansson.
include(${PROJECT_SOURCE_DIR}/cmake/llhttp.cmake)
mesh_require(JANSSON jansson>=2.13)
mesh_require(CRYPTO libcrypto>=3.0) # for the keys of tokens

# The dashboard.
include(${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
set(explained "") # /page/errors.md, where it looks up errors and log messages
foreach(page errors limits log-messages)
    set(path ${PROJECT_SOURCE_DIR}/docs/reference/${page}.md)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${path})
    file(READ ${path} text)
    string(APPEND explained "${text}\n")
endforeach()
# The dashboard shows neither the pages' comments nor the targets of their links, so the library leaves them out.
string(REGEX REPLACE "<!--[^\n]*-->\n\n" "" explained "${explained}")
string(REGEX REPLACE "\\[([^]\n]+)\\]\\([^)]+\\)" "\\1" explained "${explained}")
file(CONFIGURE OUTPUT errors.md CONTENT "@explained@" @ONLY)
mesh_embed(embedded_dashboard dashboard/*.html dashboard/*.css dashboard/*.svg dashboard/*.js
    ${CMAKE_CURRENT_BINARY_DIR}/errors.md)

add_library(mesh_http STATIC
    routes/admin_client.c
    routes/admin_route.c
    routes/call_route.c
    routes/catalog.c
    routes/catalog_cache.c
    http/connection.c
    routes/dashboard.c
    http/listen_address.c
    http/eviction.c
    routes/exchange.c
    routes/find_route.c
    routes/find_text.c
    routes/findings/cluster_rules.c
    routes/findings/findings.c
    routes/findings/node_rules.c
    routes/findings/process_rules.c
    routes/findings/survey.c
    routes/folder_route.c
    routes/gather.c
    http/head.c
    http/listener.c
    http/loop.c
    routes/method_route.c
    routes/metrics/metrics.c
    routes/metrics/metrics_modules.c
    routes/openapi.c
    http/peer_user.c
    routes/query_cache.c
    http/quota.c
    routes/reply.c
    http/refusal_log.c
    http/request.c
    routes/recent_capabilities.c
    routes/server.c
    http/shares.c
    routes/status_route.c
    http/stream.c
    http/stream_output.c
    http/subjects.c
    http/tokens.c
    websocket/channel.c
    websocket/frame.c
    websocket/handshake.c
    websocket/hub.c
    websocket/message.c
    websocket/private_route.c
    websocket/room.c
    websocket/server.c
    websocket/socket.c
    ports/address_rule.c
    ports/client_report.c
    ports/exposure.c
    ports/gateway.c
    ports/hook_route.c
    ports/hook_rule.c
    ports/jwt.c
    ports/jwt_claims.c
    ports/jwt_keys.c
    ports/jwt_keyring.c
    ports/jwt_options.c
    ports/oidc.c
    ports/oidc_provider.c
    ports/public_port.c
    ports/public_route.c
    ${CMAKE_CURRENT_BINARY_DIR}/embedded_dashboard.c)
mesh_unit(mesh_http)
target_include_directories(mesh_http PUBLIC ${PROJECT_SOURCE_DIR}/include PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(mesh_http PUBLIC mesh_llhttp PkgConfig::UV PkgConfig::SSL PkgConfig::JANSSON Threads::Threads PRIVATE mesh_flags)

# The same code for users' programs (mesh/gateway.h). It is apart from libmesh, which so needs no HTTP or JSON library.
add_library(mesh_gateway SHARED $<TARGET_OBJECTS:mesh_http> $<TARGET_OBJECTS:mesh_helpers>)
set_target_properties(mesh_gateway PROPERTIES OUTPUT_NAME mesh-gateway)
mesh_export(mesh_gateway)
target_link_options(mesh_gateway PRIVATE $<$<NOT:$<BOOL:${MESH_SANITIZE}>>:-Wl,--no-undefined>)
target_link_libraries(mesh_gateway PUBLIC mesh_shared PRIVATE mesh_http mesh_flags ${CMAKE_DL_LIBS} m)
