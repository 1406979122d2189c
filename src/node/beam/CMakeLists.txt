mesh_sources(
    beam.c
    beam_outcome.c
    beam_receive.c
    beam_requests.c
    beam_write.c
    yields.c)
