mesh_sources(
    audience.c
    clients.c
    endpoint.c
    endpoint_rooms.c
    outlet.c
    serve.c)
