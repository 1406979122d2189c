// The workloads of bench/savina/, written idiomatically for the C++ Actor Framework (Debian's libcaf-dev, 0.17). Actors
// are addressed by handle, and requests have no timeout. The scheduler has a thread for each core that it may use.
#include <caf/all.hpp>

#include <sched.h>

#include <array>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "savina/common.h"

using namespace caf;

using start_atom = atom_constant<atom("start")>;
using ping_atom = atom_constant<atom("ping")>;
using pong_atom = atom_constant<atom("pong")>;
using work_atom = atom_constant<atom("work")>;
using done_atom = atom_constant<atom("done")>;
using meet_atom = atom_constant<atom("meet")>;
using denied_atom = atom_constant<atom("denied")>;

// The state of the many actors that only count and add.
struct tally {
    int64_t count = 0, sum = 0;
};
using tally_actor = stateful_actor<tally>;

static actor_system *runtime;
static std::vector<actor> members; // filled before the first message, and then only read

static const actor &member(int64_t index)
{
    return members[static_cast<size_t>(index)];
}

template <class Function, class... Args> static void spawn_members(int64_t count, Function function, Args... args)
{
    for (int64_t index = 0; index < count; index++)
        members.push_back(runtime->spawn(function, index, args...));
}

static void start_members()
{
    for (const actor &each : members)
        anon_send(each, start_atom::value);
}

// ---- pingpong ----

static behavior pong()
{
    return {[](ping_atom) { return pong_atom::value; }};
}

static behavior ping(tally_actor *self, const actor &partner)
{
    self->send(partner, ping_atom::value);
    return {[=](pong_atom) {
        if (++self->state.count < savina_n)
            self->send(partner, ping_atom::value);
        else
            savina_report(self->state.count);
    }};
}

static void pingpong()
{
    runtime->spawn(ping, runtime->spawn(pong));
}

// ---- ring ----

static behavior ring_member(tally_actor *self, int64_t position)
{
    return {[=](int64_t hops_left) {
        if (hops_left == 0)
            savina_report(self->state.count * RING_MEMBERS + position);
        else
            self->send(member((position + 1) % RING_MEMBERS), hops_left - 1);
        self->state.count++;
    }};
}

static void ring()
{
    spawn_members(RING_MEMBERS, ring_member);
    anon_send(member(0), savina_n);
}

// ---- counting ----

static behavior counter(tally_actor *self)
{
    return {[=](add_atom) { self->state.count++; }, [=](get_atom) { return self->state.count; }};
}

static behavior counting_producer(event_based_actor *self, const actor &target)
{
    for (int64_t i = 0; i < savina_n; i++)
        self->send(target, add_atom::value);
    self->send(target, get_atom::value);
    return {[](int64_t count) { savina_report(count); }};
}

static void counting()
{
    runtime->spawn(counting_producer, runtime->spawn(counter));
}

// ---- fjthroughput ----

static behavior throughput_worker(tally_actor *self, int64_t)
{
    return {[=](work_atom) {
        savina_sine();
        if (++self->state.count == savina_n)
            savina_report(self->state.count);
    }};
}

static void throughput_dealer(event_based_actor *self)
{
    for (int64_t i = 0; i < savina_n; i++)
        for (const actor &worker : members)
            self->send(worker, work_atom::value);
}

static void fjthroughput()
{
    savina_expect(FORK_WORKERS);
    spawn_members(FORK_WORKERS, throughput_worker);
    runtime->spawn(throughput_dealer);
}

// ---- chameneos ----

struct mall_state {
    int64_t meetings = 0, waiting = -1;
};

struct creature_state {
    int64_t colour = 0, meetings = 0;
};

static behavior mall(stateful_actor<mall_state> *self)
{
    return {[=](meet_atom, int64_t colour, int64_t creature) {
        mall_state &state = self->state;
        if (state.meetings == savina_n) {
            self->send(member(creature), done_atom::value);
        } else if (state.waiting < 0) {
            state.waiting = creature;
        } else {
            self->send(member(state.waiting), meet_atom::value, colour, creature);
            state.waiting = -1;
            state.meetings++;
        }
    }};
}

static behavior creature(stateful_actor<creature_state> *self, int64_t index, const actor &place)
{
    auto visit = [=](int64_t colour, int64_t meetings) {
        self->state.colour = colour;
        self->state.meetings += meetings;
        self->send(place, meet_atom::value, colour, index);
    };
    return {[=](meet_atom, int64_t colour, int64_t partner) {
                const int64_t changed = savina_complement(self->state.colour, colour);
                self->send(member(partner), changed);
                visit(changed, 1);
            },
            [=](int64_t colour) { visit(colour, 1); }, [=](start_atom) { visit(index % 3, 0); },
            [=](done_atom) {
                savina_report(self->state.meetings);
                self->quit();
            }};
}

static void chameneos()
{
    savina_expect(CHAMENEOS);
    spawn_members(CHAMENEOS, creature, runtime->spawn(mall));
    start_members();
}

// ---- big ----

struct drawing_state {
    int64_t seed = 0, count = 0, sum = 0;
};
using drawing_actor = stateful_actor<drawing_state>;

static behavior big_member(drawing_actor *self, int64_t index)
{
    self->state.seed = index;
    auto ping_any = [=] {
        self->send(member(savina_random(&self->state.seed) % BIG_MEMBERS), ping_atom::value, index);
    };
    return {[=](ping_atom, int64_t sender) { self->send(member(sender), pong_atom::value, index); },
            [=](pong_atom, int64_t sender) {
                self->state.sum += sender;
                if (++self->state.count < savina_n)
                    ping_any();
                else
                    savina_report(self->state.sum);
            },
            [=](start_atom) { ping_any(); }};
}

static void big()
{
    savina_expect(BIG_MEMBERS);
    spawn_members(BIG_MEMBERS, big_member);
    start_members();
}

// ---- buffer: the members are the producers, and then the consumers ----

struct buffer_state {
    std::deque<int64_t> items, paused_producers, idle_consumers;
    int64_t finished_producers = 0, consumed_sum = 0;
};

static int64_t pop(std::deque<int64_t> &queue)
{
    const int64_t first = queue.front();
    queue.pop_front();
    return first;
}

static behavior buffer_manager(stateful_actor<buffer_state> *self)
{
    buffer_state *state = &self->state;
    for (int64_t consumer = 0; consumer < BUFFER_CONSUMERS; consumer++)
        state->idle_consumers.push_back(BUFFER_PRODUCERS + consumer);
    auto report_if_done = [=] {
        if (state->finished_producers == BUFFER_PRODUCERS && state->idle_consumers.size() == BUFFER_CONSUMERS)
            savina_report(state->consumed_sum);
    };
    return {[=](put_atom, int64_t item, int64_t producer) {
                if (state->idle_consumers.empty())
                    state->items.push_back(item);
                else
                    self->send(member(pop(state->idle_consumers)), item);
                if (state->items.size() < BUFFER_PLACES - BUFFER_PRODUCERS)
                    self->send(member(producer), work_atom::value);
                else
                    state->paused_producers.push_back(producer);
            },
            [=](get_atom, int64_t consumed, int64_t consumer) {
                state->consumed_sum += consumed;
                if (state->items.empty()) {
                    state->idle_consumers.push_back(consumer);
                    report_if_done();
                    return;
                }
                self->send(member(consumer), pop(state->items));
                if (!state->paused_producers.empty())
                    self->send(member(pop(state->paused_producers)), work_atom::value);
            },
            [=](done_atom) {
                state->finished_producers++;
                report_if_done();
            }};
}

static behavior buffer_producer(tally_actor *self, int64_t index, const actor &manager)
{
    return {[=](work_atom) {
        if (self->state.count < savina_n)
            self->send(manager, put_atom::value, ++self->state.count, index);
        else
            self->send(manager, done_atom::value);
    }};
}

static behavior buffer_consumer(tally_actor *self, int64_t index, const actor &manager)
{
    return {[=](int64_t item) { self->send(manager, get_atom::value, item, BUFFER_PRODUCERS + index); }};
}

static void buffer()
{
    const actor manager = runtime->spawn(buffer_manager);
    spawn_members(BUFFER_PRODUCERS, buffer_producer, manager);
    spawn_members(BUFFER_CONSUMERS, buffer_consumer, manager);
    for (int64_t producer = 0; producer < BUFFER_PRODUCERS; producer++)
        anon_send(member(producer), work_atom::value);
}

// ---- bank ----

static behavior account(tally_actor *self, int64_t, const actor &teller)
{
    return {[=](int64_t amount, int64_t payee) {
                self->state.sum -= amount;
                self->request(member(payee), infinite, amount).await([=](ok_atom) { self->send(teller, amount); });
            },
            [=](int64_t amount) {
                self->state.sum += amount;
                return ok_atom::value;
            }};
}

static behavior bank_teller(tally_actor *self)
{
    return {[=](int64_t amount) {
                self->state.sum += amount;
                if (++self->state.count == savina_n)
                    savina_report(self->state.sum);
            },
            [=](start_atom) {
                int64_t seed = 1;
                for (int64_t i = 0; i < savina_n; i++) {
                    const savina_transfer transfer = savina_draw_transfer(&seed);
                    self->send(member(transfer.from), transfer.amount, transfer.to);
                }
            }};
}

static void bank()
{
    const actor teller = runtime->spawn(bank_teller);
    spawn_members(BANK_ACCOUNTS, account, teller);
    anon_send(teller, start_atom::value);
}

// ---- fjcreate ----

static behavior single_worker(event_based_actor *self)
{
    return {[=](work_atom) {
        savina_sine();
        savina_report(1);
        self->quit();
    }};
}

static void creating_dealer(event_based_actor *self)
{
    for (int64_t i = 0; i < savina_n; i++)
        self->send(self->spawn<lazy_init>(single_worker), work_atom::value);
}

static void fjcreate()
{
    savina_expect(savina_n);
    runtime->spawn(creating_dealer);
}

// ---- fib and skynet: the root has no parent ----

static void answer(tally_actor *self, const actor &parent, int64_t value)
{
    if (parent)
        self->send(parent, value);
    else
        savina_report(value);
    self->quit();
}

static behavior collect(tally_actor *self, const actor &parent, int64_t children)
{
    return {[=](int64_t value) {
        self->state.sum += value;
        if (++self->state.count == children)
            answer(self, parent, self->state.sum);
    }};
}

static behavior fib_node(tally_actor *self, const actor &parent, int64_t n)
{
    if (n <= 2) {
        answer(self, parent, 1);
        return {};
    }
    self->spawn(fib_node, actor_cast<actor>(self), n - 1);
    self->spawn(fib_node, actor_cast<actor>(self), n - 2);
    return collect(self, parent, 2);
}

static void fib()
{
    runtime->spawn(fib_node, actor{}, savina_n);
}

static behavior skynet_node(tally_actor *self, const actor &parent, int64_t first, int64_t leaves)
{
    if (leaves <= 1) {
        answer(self, parent, first);
        return {};
    }
    const int64_t each = leaves / SKYNET_CHILDREN;
    for (int64_t i = 0; i < SKYNET_CHILDREN; i++)
        self->spawn(skynet_node, actor_cast<actor>(self), first + i * each, each);
    return collect(self, parent, SKYNET_CHILDREN);
}

static void skynet()
{
    runtime->spawn(skynet_node, actor{}, int64_t{0}, savina_n);
}

// ---- philosophers ----

struct arbitrator_state {
    std::array<bool, PHILOSOPHERS> taken{};
    int64_t meals = 0;
};

static behavior arbitrator(stateful_actor<arbitrator_state> *self)
{
    auto fork = [=](int64_t seat) -> bool & { return self->state.taken[static_cast<size_t>(seat % PHILOSOPHERS)]; };
    return {[=](get_atom, int64_t seat) {
                if (fork(seat) || fork(seat + 1)) {
                    self->send(member(seat), denied_atom::value);
                } else {
                    fork(seat) = fork(seat + 1) = true;
                    self->send(member(seat), ok_atom::value);
                }
            },
            [=](put_atom, int64_t seat) {
                fork(seat) = fork(seat + 1) = false;
                self->state.meals++;
            },
            [=](done_atom) {
                savina_report(self->state.meals);
                self->state.meals = 0;
            }};
}

static behavior philosopher(tally_actor *self, int64_t seat, const actor &table)
{
    auto ask = [=] { self->send(table, get_atom::value, seat); };
    return {[=](ok_atom) {
                self->send(table, put_atom::value, seat);
                if (++self->state.count < savina_n)
                    ask();
                else
                    self->send(table, done_atom::value);
            },
            [=](denied_atom) { ask(); }, [=](start_atom) { ask(); }};
}

static void philosophers()
{
    savina_expect(PHILOSOPHERS);
    spawn_members(PHILOSOPHERS, philosopher, runtime->spawn(arbitrator));
    start_members();
}

// ---- dictionary ----

struct dictionary_state {
    std::array<int64_t, DICTIONARY_CLIENTS * DICTIONARY_KEYS_EACH> values{};
};

static behavior dictionary_server(stateful_actor<dictionary_state> *self)
{
    return {[=](get_atom, int64_t key) { return self->state.values[static_cast<size_t>(key)]; },
            [=](put_atom, int64_t key, int64_t value) { return self->state.values[static_cast<size_t>(key)] = value; }};
}

static behavior dictionary_client(drawing_actor *self, int64_t index, const actor &server)
{
    self->state.seed = index;
    auto ask = [=] {
        const savina_access access = savina_draw_access(index, &self->state.seed);
        if (access.writes)
            self->send(server, put_atom::value, access.key, self->state.count);
        else
            self->send(server, get_atom::value, access.key);
    };
    return {[=](int64_t value) {
                self->state.sum += value;
                if (++self->state.count < savina_n)
                    ask();
                else
                    savina_report(self->state.sum);
            },
            [=](start_atom) { ask(); }};
}

static void shared_dictionary()
{
    savina_expect(DICTIONARY_CLIENTS);
    spawn_members(DICTIONARY_CLIENTS, dictionary_client, runtime->spawn(dictionary_server));
    start_members();
}

// ---- sieve ----

struct filter_state {
    std::vector<uint32_t> primes;
    actor next;
};

static behavior filter(stateful_actor<filter_state> *self)
{
    filter_state *state = &self->state;
    return {[=](uint32_t number) {
                if (savina_has_factor(state->primes.data(), state->primes.size(), number))
                    return;
                if (state->primes.size() < SIEVE_PRIMES_EACH) {
                    state->primes.push_back(number);
                    return;
                }
                if (!state->next)
                    state->next = self->spawn(filter);
                self->send(state->next, number);
            },
            [=](done_atom, int64_t sum) {
                for (const uint32_t prime : state->primes)
                    sum += prime;
                if (state->next)
                    self->send(state->next, done_atom::value, sum);
                else
                    savina_report(sum);
            }};
}

static void sieve_source(event_based_actor *self)
{
    const actor first = self->spawn(filter);
    for (uint32_t number = 3; number <= savina_n; number += 2)
        self->send(first, number);
    self->send(first, done_atom::value, int64_t{2});
}

static void sieve()
{
    runtime->spawn(sieve_source);
}

// ---- nqueens: a board is a string of columns ----

struct master_state {
    int64_t dealt = 0, finished = 0, solutions = 0;
};

static behavior queens_master(stateful_actor<master_state> *self)
{
    return {[=](const std::string &board) { self->send(member(self->state.dealt++ % QUEENS_WORKERS), board); },
            [=](int64_t solutions) {
                self->state.solutions += solutions;
                if (++self->state.finished == self->state.dealt)
                    savina_report(self->state.solutions);
            }};
}

static behavior queens_solver(tally_actor *self, int64_t, const actor &master)
{
    return {[=](const std::string &board) {
        uint8_t columns[QUEENS_MAX_ROWS];
        std::copy(board.begin(), board.end(), columns);
        if (board.size() == QUEENS_SPLIT_ROWS)
            return savina_count_solutions(columns, board.size());
        for (uint8_t column = 0; column < savina_n; column++)
            if (savina_is_safe(columns, board.size(), column))
                self->send(master, board + static_cast<char>(column));
        return int64_t{0};
    }};
}

static void nqueens()
{
    if (savina_n < QUEENS_SPLIT_ROWS || savina_n > QUEENS_MAX_ROWS)
        savina_die("nqueens takes an N from 4 to 16");
    const actor master = runtime->spawn(queens_master);
    spawn_members(QUEENS_WORKERS, queens_solver, master);
    anon_send(master, std::string{});
}

int main(int argc, char **argv)
{
    const std::map<std::string, void (*)()> workloads = {{"pingpong", pingpong},
                                                         {"ring", ring},
                                                         {"counting", counting},
                                                         {"fjthroughput", fjthroughput},
                                                         {"chameneos", chameneos},
                                                         {"big", big},
                                                         {"buffer", buffer},
                                                         {"bank", bank},
                                                         {"fjcreate", fjcreate},
                                                         {"fib", fib},
                                                         {"skynet", skynet},
                                                         {"philosophers", philosophers},
                                                         {"dictionary", shared_dictionary},
                                                         {"sieve", sieve},
                                                         {"nqueens", nqueens}};
    const auto workload = workloads.find(savina_parse(argc, argv));
    if (workload == workloads.end())
        savina_die("unknown workload");
    cpu_set_t cores;
    if (sched_getaffinity(0, sizeof cores, &cores) != 0)
        savina_die("cannot count the cores");
    actor_system_config config;
    config.set("scheduler.max-threads", CPU_COUNT(&cores));
    actor_system system{config};
    runtime = &system;
    savina_measure(workload->second);
}
