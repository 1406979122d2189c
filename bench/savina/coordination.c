/* The Savina workloads in which processes share a resource: a buffer, accounts, forks and a dictionary. */
#include "savina.h"

/* ---- buffer: each producer passes the numbers up to N through a bounded buffer to the consumers ---- */

/* No queue of the buffer has more entries than it has places. */
struct queue {
    int64_t entries[BUFFER_PLACES];
    size_t first, count;
};

struct buffer {
    struct queue items, paused_producers, idle_consumers;
    int64_t finished_producers, consumed_sum;
};

static void queue_push(struct queue *queue, int64_t entry)
{
    queue->entries[(queue->first + queue->count++) % BUFFER_PLACES] = entry;
}

static int64_t queue_pop(struct queue *queue)
{
    queue->count--;
    return queue->entries[queue->first++ % BUFFER_PLACES];
}

static void buffer_put(struct buffer *buffer, int64_t item, int64_t producer)
{
    if (buffer->idle_consumers.count > 0) {
        const int64_t consumer = queue_pop(&buffer->idle_consumers);
        SAVINA_CAST("Consumer", consumer, "{:item, ~i}", item);
    } else {
        queue_push(&buffer->items, item);
    }
    if (buffer->items.count < BUFFER_PLACES - BUFFER_PRODUCERS) /* each producer may have an item on its way */
        SAVINA_CAST("Producer", producer, ":produce");
    else
        queue_push(&buffer->paused_producers, producer);
}

static void buffer_serve(struct buffer *buffer, int64_t consumer)
{
    if (buffer->items.count == 0) {
        queue_push(&buffer->idle_consumers, consumer);
        return;
    }
    const int64_t item = queue_pop(&buffer->items);
    SAVINA_CAST("Consumer", consumer, "{:item, ~i}", item);
    if (buffer->paused_producers.count > 0) {
        const int64_t producer = queue_pop(&buffer->paused_producers);
        SAVINA_CAST("Producer", producer, ":produce");
    }
}

static int buffer_init(mesh_process *self, void *state, mesh_term init_arg)
{
    struct buffer *buffer = state;
    (void)self, (void)init_arg;
    for (int64_t consumer = 0; consumer < BUFFER_CONSUMERS; consumer++)
        queue_push(&buffer->idle_consumers, consumer);
    return MESH_OK;
}

static int buffer_cast(mesh_process *self, void *state, mesh_term message)
{
    struct buffer *buffer = state;
    int64_t item, sender;
    (void)self;
    if (mesh_match(message, "{:item, ~i, ~i}", &item, &sender) == MESH_OK) {
        buffer_put(buffer, item, sender);
    } else if (mesh_match(message, "{:consumed, ~i, ~i}", &item, &sender) == MESH_OK) {
        buffer->consumed_sum += item;
        buffer_serve(buffer, sender);
    } else {
        savina_must(mesh_match(message, ":finished"));
        buffer->finished_producers++;
    }
    if (buffer->finished_producers == BUFFER_PRODUCERS && buffer->idle_consumers.count == BUFFER_CONSUMERS)
        savina_report(buffer->consumed_sum);
    return MESH_OK;
}

static int producer_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *produced = state;
    savina_must(mesh_match(message, ":produce"));
    if (*produced == savina_n)
        return SAVINA_CAST("Buffer", 0, ":finished");
    ++*produced;
    return SAVINA_CAST("Buffer", 0, "{:item, ~i, ~i}", *produced, savina_id(self));
}

static int consumer_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t item;
    (void)state;
    savina_must(mesh_match(message, "{:item, ~i}", &item));
    return SAVINA_CAST("Buffer", 0, "{:consumed, ~i, ~i}", item, savina_id(self));
}

static const mesh_module buffer_module = {
    .name = "Buffer", .state_size = sizeof(struct buffer), .init = buffer_init, .handle_cast = buffer_cast};
static const mesh_module buffer_producer = {
    .name = "Producer", .state_size = sizeof(int64_t), .handle_cast = producer_cast};
static const mesh_module buffer_consumer = {.name = "Consumer", .handle_cast = consumer_cast};

static void buffer_start(void)
{
    for (int64_t producer = 0; producer < BUFFER_PRODUCERS; producer++)
        SAVINA_CAST("Producer", producer, ":produce");
}

/* ---- bank: a teller orders N transfers; the paying account calls the other one, and then confirms ---- */

struct teller {
    int64_t confirmed, sum;
};

static int account_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *balance = state, amount, payee;
    mesh_result result;
    (void)self;
    savina_must(mesh_match(message, "{:transfer, ~i, ~i}", &amount, &payee));
    *balance -= amount;
    SAVINA_CALL("Account", payee, &result, "{:deposit, ~i}", amount);
    return SAVINA_CAST("Teller", 0, "{:confirmed, ~i}", amount);
}

static int account_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    int64_t *balance = state, amount;
    (void)self;
    savina_must(mesh_match(message, "{:deposit, ~i}", &amount));
    *balance += amount;
    return mesh_replyf(from, ":ok");
}

static int teller_cast(mesh_process *self, void *state, mesh_term message)
{
    struct teller *teller = state;
    int64_t amount, seed = 1;
    (void)self;
    if (mesh_match(message, "{:confirmed, ~i}", &amount) == MESH_OK) {
        teller->sum += amount;
        if (++teller->confirmed == savina_n)
            savina_report(teller->sum);
        return MESH_OK;
    }
    savina_must(mesh_match(message, ":start"));
    for (int64_t i = 0; i < savina_n; i++) {
        const struct savina_transfer transfer = savina_draw_transfer(&seed);
        SAVINA_CAST("Account", transfer.from, "{:transfer, ~i, ~i}", transfer.amount, transfer.to);
    }
    return MESH_OK;
}

static const mesh_module bank_account = {
    .name = "Account", .state_size = sizeof(int64_t), .handle_call = account_call, .handle_cast = account_cast};
static const mesh_module bank_teller = {.name = "Teller",
                                        .state_size = sizeof(struct teller),
                                        .handle_cast = teller_cast,
                                        .max_mailbox = SAVINA_LARGE_MAILBOX};

static void bank_start(void)
{
    SAVINA_CAST("Teller", 0, ":start");
}

/* ---- philosophers: each eats N times, and asks the arbitrator again whenever a fork is taken ---- */

struct arbitrator {
    bool taken[PHILOSOPHERS];
    int64_t meals;
};

static int arbitrator_cast(mesh_process *self, void *state, mesh_term message)
{
    struct arbitrator *arbitrator = state;
    bool *taken = arbitrator->taken;
    int64_t seat;
    (void)self;
    if (mesh_match(message, "{:hungry, ~i}", &seat) == MESH_OK) {
        if (taken[seat] || taken[(seat + 1) % PHILOSOPHERS])
            return SAVINA_CAST("Philosopher", seat, ":denied");
        taken[seat] = taken[(seat + 1) % PHILOSOPHERS] = true;
        return SAVINA_CAST("Philosopher", seat, ":eat");
    }
    if (mesh_match(message, "{:done, ~i}", &seat) == MESH_OK) {
        taken[seat] = taken[(seat + 1) % PHILOSOPHERS] = false;
        arbitrator->meals++;
        return MESH_OK;
    }
    savina_must(mesh_match(message, ":leave"));
    savina_report(arbitrator->meals);
    arbitrator->meals = 0;
    return MESH_OK;
}

static int philosopher_cast(mesh_process *self, void *state, mesh_term message)
{
    int64_t *meals = state;
    if (mesh_match(message, ":eat") == MESH_OK) {
        SAVINA_CAST("Arbitrator", 0, "{:done, ~i}", savina_id(self));
        if (++*meals == savina_n)
            return SAVINA_CAST("Arbitrator", 0, ":leave");
    } else if (mesh_match(message, ":denied") != MESH_OK) {
        savina_must(mesh_match(message, ":start"));
    }
    return SAVINA_CAST("Arbitrator", 0, "{:hungry, ~i}", savina_id(self));
}

static const mesh_module philosophers_arbitrator = {
    .name = "Arbitrator", .state_size = sizeof(struct arbitrator), .handle_cast = arbitrator_cast};
static const mesh_module philosophers_philosopher = {
    .name = "Philosopher", .state_size = sizeof(int64_t), .handle_cast = philosopher_cast};

static void philosophers_start(void)
{
    savina_expect(PHILOSOPHERS);
    for (int64_t seat = 0; seat < PHILOSOPHERS; seat++)
        SAVINA_CAST("Philosopher", seat, ":start");
}

/* ---- dictionary: each client calls one dictionary N times, and adds up the values in the replies ---- */

struct dictionary {
    int64_t values[DICTIONARY_CLIENTS * DICTIONARY_KEYS_EACH];
};

static int dictionary_call(mesh_process *self, void *state, mesh_from from, mesh_term message)
{
    struct dictionary *dictionary = state;
    int64_t key, value;
    (void)self;
    if (mesh_match(message, "{:read, ~i}", &key) != MESH_OK) {
        savina_must(mesh_match(message, "{:write, ~i, ~i}", &key, &value));
        dictionary->values[key] = value;
    }
    return mesh_replyf(from, "~i", dictionary->values[key]);
}

static int client_cast(mesh_process *self, void *state, mesh_term message)
{
    const int64_t client = savina_id(self);
    int64_t seed = client, sum = 0, value;
    (void)state;
    savina_must(mesh_match(message, ":start"));
    for (int64_t i = 0; i < savina_n; i++) {
        const struct savina_access access = savina_draw_access(client, &seed);
        mesh_result result;
        if (access.writes)
            SAVINA_CALL("Dictionary", 0, &result, "{:write, ~i, ~i}", access.key, i);
        else
            SAVINA_CALL("Dictionary", 0, &result, "{:read, ~i}", access.key);
        savina_must(mesh_match(result.value, "~i", &value));
        mesh_result_release(&result);
        sum += value;
    }
    savina_report(sum);
    return MESH_OK;
}

static const mesh_module dictionary_module = {
    .name = "Dictionary", .state_size = sizeof(struct dictionary), .handle_call = dictionary_call};
static const mesh_module dictionary_client = {.name = "Client", .handle_cast = client_cast};

static void dictionary_start(void)
{
    savina_expect(DICTIONARY_CLIENTS);
    for (int64_t client = 0; client < DICTIONARY_CLIENTS; client++)
        SAVINA_CAST("Client", client, ":start");
}

const struct savina_workload savina_coordination[] = {
    {"buffer", buffer_start, {&buffer_module, &buffer_producer, &buffer_consumer}},
    {"bank", bank_start, {&bank_account, &bank_teller}},
    {"philosophers", philosophers_start, {&philosophers_arbitrator, &philosophers_philosopher}},
    {"dictionary", dictionary_start, {&dictionary_module, &dictionary_client}},
    {0},
};
