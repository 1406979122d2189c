/* Who owns an actor after a message has been handled. */
#ifndef ACTOR_RUNTIME_PROCESS_FATE_H
#define ACTOR_RUNTIME_PROCESS_FATE_H

enum fate {
    ACTOR_GONE, /* the actor is freed or has another owner, so the caller must not touch it */
    ACTOR_KEPT, /* the caller still owns the actor. If its activation has ended, the next message starts another */
};

#endif
