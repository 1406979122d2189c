mesh_sources(actor_owner.c children.c elixir.c names.c rpc.c services.c)
