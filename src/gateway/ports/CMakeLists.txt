# The public interface of the HTTP server and its WebSockets, and the public port, in their library.
target_sources(mesh_http PRIVATE
    address_rule.c
    client_report.c
    exposure.c
    gateway.c
    hook_route.c
    hook_rule.c
    jwt.c
    jwt_claims.c
    jwt_keys.c
    jwt_keyring.c
    jwt_options.c
    oidc.c
    oidc_provider.c
    public_port.c
    public_route.c)
