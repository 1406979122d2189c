# One file a line.
mesh_sources(
    asks.c
    children.c
    elixir.c
    finding.c
    join.c
    links.c
    names.c
    owner.c
    processes.c
    rpc.c
    services.c
    skipped.c)
