# One file a line.
mesh_sources(
    actor_owner.c
    children.c
    discovery.c
    elixir.c
    incoming_calls.c
    join.c
    links.c
    names.c
    oversized.c
    processes.c
    rpc.c
    services.c)
