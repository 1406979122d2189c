# Unit tests of src/gateway/.
mesh_test(unit http_head http/head_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_peer_user http/peer_user_test.c ONE_THREAD LIBRARIES mesh_http WRAP recv)
mesh_test(unit http_protocol http/protocol_test.c LIBRARIES mesh_http SLOW_IN tsan)
mesh_test(unit http_refusal_log http/refusal_log_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_shares http/shares_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_shortage http/shortage_test.c LIBRARIES mesh_http WRAP pthread_create accept4 uv_loop_init
    SLOW_IN tsan)
mesh_test(unit http_subjects http/subjects_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_tokens http/tokens_test.c LIBRARIES mesh_http)

mesh_test(unit gateway_address_rule ports/address_rule_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit gateway_hook_rule ports/hook_rule_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit gateway_jwt ports/jwt_test.c LIBRARIES mesh_http)
mesh_test(unit gateway_oidc ports/oidc_test.c LIBRARIES mesh_http
    WRAP web_client_load web_client_create web_client_get web_client_destroy)
mesh_test(unit gateway_public ports/public_test.c LIBRARIES mesh_http SLOW_IN tsan)

mesh_test(unit http_admin_client routes/admin_client_test.c LIBRARIES mesh_http DETERMINISTIC
    WRAP mesh_rpc mesh_nodes mesh_node_name)
mesh_test(unit http_findings routes/findings_test.c DETERMINISTIC LIBRARIES mesh_http)
mesh_test(unit http_gateway routes/gateway_test.c LIBRARIES mesh_http SLOW_IN tsan)
mesh_test(unit http_server routes/server_test.c LIBRARIES mesh_http)

mesh_test(unit ws_burst websocket/burst_test.c LIBRARIES mesh_http WRAP uv_now send sendmsg SLOW_IN tsan)
mesh_test(unit ws_server websocket/server_test.c LIBRARIES mesh_http SLOW_IN tsan)
mesh_test(unit ws_shares websocket/shares_test.c LIBRARIES mesh_http WRAP mesh_endpoint_join mesh_endpoint_push
    SLOW_IN tsan)
mesh_test(unit ws_slow_link websocket/slow_link_test.c LIBRARIES mesh_http SLOW_IN tsan)
mesh_test(unit ws_wire websocket/wire_test.c DETERMINISTIC LIBRARIES mesh_http)
