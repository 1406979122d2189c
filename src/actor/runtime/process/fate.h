/* Who owns an actor after a message has been handled. */
#ifndef ACTOR_RUNTIME_PROCESS_FATE_H
#define ACTOR_RUNTIME_PROCESS_FATE_H

enum fate {
    ACTOR_GONE, /* it is freed or has another owner, so the caller must not touch it */
    ACTOR_KEPT, /* the caller still owns it. Its activation may have ended, and the next message starts another */
};

#endif
