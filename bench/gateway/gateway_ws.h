/* The event of ws_fanout and ws_pushes, which has 110 bytes. The contenders in JavaScript have copies. */
#ifndef BENCH_GATEWAY_WS_H
#define BENCH_GATEWAY_WS_H

enum { TICK_FIRST = 1000000, TICK_BYTES = 110 };

#define TICK_TEXT "The quick brown fox jumps over the lazy dog, and back"
#define TICK_FORMAT "[null,null,\"bench:%s:0\",\"tick\",{\"n\":%u,\"text\":\"" TICK_TEXT "\"}]"

#endif
