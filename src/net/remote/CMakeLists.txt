mesh_sources(
    named_request.c
    ref_tag.c
    remote.c
    remote_client.c
    remote_relations.c
    remote_send.c
    remote_server.c)
