%% The workloads of bench/savina/ with plain Erlang processes, which are addressed by pid. The program prints the same
%% line as bench/savina/common.c.
%%
%%     erlc savina.erl && erl +P 4000000 -noshell -run savina main WORKLOAD N
-module(savina).
-export([main/1]).

-define(RING_MEMBERS, 100).
-define(FORK_WORKERS, 60).
-define(CHAMENEOS, 100).
-define(BIG_MEMBERS, 120).
-define(BUFFER_PLACES, 50).
-define(BUFFER_PRODUCERS, 40).
-define(BUFFER_CONSUMERS, 40).
-define(BANK_ACCOUNTS, 1000).
-define(SKYNET_CHILDREN, 10).
-define(PHILOSOPHERS, 20).
-define(DICTIONARY_CLIENTS, 20).
-define(DICTIONARY_KEYS_EACH, 512).
-define(SIEVE_PRIMES_EACH, 20).
-define(QUEENS_WORKERS, 20).
-define(QUEENS_SPLIT_ROWS, 4).
-define(ANGLE, 37.2).
-define(LIMIT_MS, 120000).

%% The places in the shared array of the reports.
-define(REPORTS_LEFT, 1).
-define(RESULT, 2).

-record(buffer, {items = queue:new(), held = 0, paused = queue:new(), idle, finished = 0, sum = 0}).

%% ---- Measuring ----

main([Workload, N]) ->
    register(?MODULE, self()),
    persistent_term:put(?MODULE, atomics:new(2, [])),
    expect(1),
    [{module, _} = code:ensure_loaded(Module) || Module <- [lists, math, queue]],
    From = erlang:monotonic_time(microsecond),
    start(list_to_atom(Workload), list_to_integer(N)),
    receive
        {result, Result} ->
            Took = erlang:monotonic_time(microsecond) - From,
            Peak = peak_bytes(),
            io:format("~b ~.3f ~b~n", [Result, Took / 1000, Peak]),
            halt(0)
    after ?LIMIT_MS ->
        io:format(standard_error, "the actors have not reported in time~n", []),
        halt(1)
    end.

expect(Reports) -> atomics:put(persistent_term:get(?MODULE), ?REPORTS_LEFT, Reports).

report(Value) ->
    Shared = persistent_term:get(?MODULE),
    atomics:add(Shared, ?RESULT, Value),
    case atomics:sub_get(Shared, ?REPORTS_LEFT, 1) of
        0 -> ?MODULE ! {result, atomics:get(Shared, ?RESULT)};
        _ -> ok
    end.

peak_bytes() ->
    {ok, File} = file:open("/proc/self/status", [read, raw]),
    {ok, Status} = file:read(File, 65536),
    {match, [KiB]} = re:run(Status, "VmHWM:\\s*(\\d+)", [{capture, all_but_first, list}]),
    list_to_integer(KiB) * 1024.

%% ---- Starting ----

start(pingpong, N) ->
    Pong = spawn(fun pong/0),
    spawn(fun() -> ping(Pong, 0, N) end);
start(ring, N) ->
    Members = spawn_group(?RING_MEMBERS, fun(Position, All) ->
        ring_member(Position, member((Position + 1) rem ?RING_MEMBERS, All), 0)
    end),
    member(0, Members) ! {token, N};
start(counting, N) ->
    Counter = spawn_for_bursts(fun() -> counter(0) end),
    spawn(fun() -> counting_producer(Counter, N) end);
start(fjthroughput, N) ->
    expect(?FORK_WORKERS),
    Workers = [spawn_for_bursts(fun() -> worker(0, N, ?ANGLE) end) || _ <- indices(?FORK_WORKERS)],
    spawn(fun() -> deal(Workers, Workers, N) end);
start(chameneos, N) ->
    expect(?CHAMENEOS),
    Mall = spawn(fun() -> mall(N, nobody) end),
    [spawn(fun() -> creature(Mall, I rem 3, 0) end) || I <- indices(?CHAMENEOS)];
start(big, N) ->
    expect(?BIG_MEMBERS),
    spawn_group(?BIG_MEMBERS, fun(I, All) -> big_ping(I, All, I, N, 0) end);
start(buffer, N) ->
    spawn(fun() ->
        Buffer = self(),
        Consumers = [spawn(fun() -> consumer(Buffer) end) || _ <- indices(?BUFFER_CONSUMERS)],
        [spawn(fun() -> producer(Buffer, 1, N) end) ! produce || _ <- indices(?BUFFER_PRODUCERS)],
        buffer(#buffer{idle = queue:from_list(Consumers)})
    end);
start(bank, N) ->
    spawn_for_bursts(fun() ->
        Teller = self(),
        Accounts = [spawn(fun() -> account(Teller, 0) end) || _ <- indices(?BANK_ACCOUNTS)],
        order_transfers(list_to_tuple(Accounts), 1, N),
        report(collect(N, 0))
    end);
start(fjcreate, N) ->
    expect(N),
    spawn(fun() -> create_workers(N) end);
start(fib, N) ->
    spawn(fun() -> report(fib(N)) end);
start(skynet, N) ->
    spawn(fun() -> report(skynet(0, N)) end);
start(philosophers, N) ->
    expect(?PHILOSOPHERS),
    Arbitrator = spawn(fun() -> arbitrator(0, 0) end),
    [spawn(fun() -> philosopher(Arbitrator, forks(Seat), N) end) || Seat <- indices(?PHILOSOPHERS)];
start(dictionary, N) ->
    expect(?DICTIONARY_CLIENTS),
    Dictionary = spawn(fun dictionary/0),
    [spawn(fun() -> client(Dictionary, I, I, 0, N, 0) end) || I <- indices(?DICTIONARY_CLIENTS)];
start(sieve, N) ->
    spawn(fun() -> sieve_source(spawn_filter(), 3, N) end);
start(nqueens, N) ->
    spawn(fun() ->
        Master = self(),
        Solvers = [spawn(fun() -> solver(Master, N) end) || _ <- indices(?QUEENS_WORKERS)],
        master(list_to_tuple(Solvers), 0, 0, 0)
    end) ! {board, []}.

indices(Count) -> lists:seq(0, Count - 1).

member(Index, All) -> element(Index + 1, All).

%% Starts processes that know each other, and returns them as a tuple.
spawn_group(Count, Run) ->
    Pids = [spawn(fun() -> receive {group, All} -> Run(I, All) end end) || I <- indices(Count)],
    Group = list_to_tuple(Pids),
    [Pid ! {group, Group} || Pid <- Pids],
    Group.

%% Keeps a long mailbox out of the garbage collection.
spawn_for_bursts(Run) -> spawn_opt(Run, [{message_queue_data, off_heap}]).

random(Seed) -> (Seed * 1309 + 13849) band 65535.

sine(Angle) -> true = math:sin(Angle) < 0.

collect(0, Sum) -> Sum;
collect(Answers, Sum) -> receive {answer, Value} -> collect(Answers - 1, Sum + Value) end.

%% ---- pingpong ----

ping(_, N, N) ->
    report(N);
ping(Pong, Pongs, N) ->
    Pong ! {ping, self()},
    receive pong -> ping(Pong, Pongs + 1, N) end.

pong() ->
    receive {ping, Sender} -> Sender ! pong end,
    pong().

%% ---- ring ----

ring_member(Position, Next, Laps) ->
    receive
        {token, 0} ->
            report(Laps * ?RING_MEMBERS + Position);
        {token, HopsLeft} ->
            Next ! {token, HopsLeft - 1},
            ring_member(Position, Next, Laps + 1)
    end.

%% ---- counting ----

counting_producer(Counter, 0) ->
    Counter ! {retrieve, self()},
    report(collect(1, 0));
counting_producer(Counter, Left) ->
    Counter ! increment,
    counting_producer(Counter, Left - 1).

counter(Count) ->
    receive
        increment -> counter(Count + 1);
        {retrieve, Sender} -> Sender ! {answer, Count}
    end.

%% ---- fjthroughput ----

deal([], _, 1) ->
    ok;
deal([], Workers, Rounds) ->
    deal(Workers, Workers, Rounds - 1);
deal([Worker | Rest], Workers, Rounds) ->
    Worker ! work,
    deal(Rest, Workers, Rounds).

worker(N, N, _) ->
    report(N);
worker(Handled, N, Angle) ->
    receive work -> sine(Angle) end,
    worker(Handled + 1, N, Angle).

%% ---- chameneos ----

mall(MeetingsLeft, Waiting) ->
    receive
        {meet, _, Creature} when MeetingsLeft =:= 0 ->
            Creature ! closed,
            mall(0, nobody);
        {meet, _, Creature} when Waiting =:= nobody ->
            mall(MeetingsLeft, Creature);
        Meeting ->
            Waiting ! Meeting,
            mall(MeetingsLeft - 1, nobody)
    end.

creature(Mall, Colour, Meetings) ->
    Mall ! {meet, Colour, self()},
    receive
        {meet, Other, Partner} ->
            Changed = complement(Colour, Other),
            Partner ! {change, Changed},
            creature(Mall, Changed, Meetings + 1);
        {change, Changed} ->
            creature(Mall, Changed, Meetings + 1);
        closed ->
            report(Meetings)
    end.

complement(Same, Same) -> Same;
complement(A, B) -> 3 - A - B.

%% ---- big ----

big_ping(I, All, Seed, 0, Sum) ->
    report(Sum),
    big_member(I, All, Seed, 0, Sum);
big_ping(I, All, Seed, Left, Sum) ->
    Drawn = random(Seed),
    member(Drawn rem ?BIG_MEMBERS, All) ! {ping, self()},
    big_member(I, All, Drawn, Left, Sum).

big_member(I, All, Seed, Left, Sum) ->
    receive
        {ping, Sender} ->
            Sender ! {pong, I},
            big_member(I, All, Seed, Left, Sum);
        {pong, Partner} ->
            big_ping(I, All, Seed, Left - 1, Sum + Partner)
    end.

%% ---- buffer ----

buffer(#buffer{finished = Finished, idle = Idle, sum = Sum} = State) ->
    case Finished =:= ?BUFFER_PRODUCERS andalso queue:len(Idle) =:= ?BUFFER_CONSUMERS of
        true ->
            report(Sum);
        false ->
            receive
                {item, Item, Producer} -> buffer(pace(Producer, store(Item, State)));
                {consumed, Item, Consumer} -> buffer(serve(Consumer, State#buffer{sum = Sum + Item}));
                finished -> buffer(State#buffer{finished = Finished + 1})
            end
    end.

store(Item, #buffer{items = Items, held = Held, idle = Idle} = State) ->
    case queue:out(Idle) of
        {{value, Consumer}, Others} ->
            Consumer ! {item, Item},
            State#buffer{idle = Others};
        {empty, _} ->
            State#buffer{items = queue:in(Item, Items), held = Held + 1}
    end.

pace(Producer, #buffer{held = Held} = State) when Held < ?BUFFER_PLACES - ?BUFFER_PRODUCERS ->
    Producer ! produce,
    State;
pace(Producer, #buffer{paused = Paused} = State) ->
    State#buffer{paused = queue:in(Producer, Paused)}.

serve(Consumer, #buffer{held = 0, idle = Idle} = State) ->
    State#buffer{idle = queue:in(Consumer, Idle)};
serve(Consumer, #buffer{items = Items, held = Held, paused = Paused} = State) ->
    {{value, Item}, Later} = queue:out(Items),
    Consumer ! {item, Item},
    {First, StillPaused} = queue:out(Paused),
    case First of
        {value, Producer} -> Producer ! produce;
        empty -> ok
    end,
    State#buffer{items = Later, held = Held - 1, paused = StillPaused}.

producer(Buffer, Item, N) ->
    receive
        produce when Item > N ->
            Buffer ! finished;
        produce ->
            Buffer ! {item, Item, self()},
            producer(Buffer, Item + 1, N)
    end.

consumer(Buffer) ->
    receive {item, Item} -> Buffer ! {consumed, Item, self()} end,
    consumer(Buffer).

%% ---- bank ----

order_transfers(_, _, 0) ->
    ok;
order_transfers(Accounts, Seed, Left) ->
    First = random(Seed),
    Second = random(First),
    Third = random(Second),
    From = First rem (?BANK_ACCOUNTS * 4 div 5),
    To = From + 1 + Second rem (?BANK_ACCOUNTS - 1 - From),
    member(From, Accounts) ! {transfer, Third rem 1000, member(To, Accounts)},
    order_transfers(Accounts, Third, Left - 1).

account(Teller, Balance) ->
    receive
        {transfer, Amount, Payee} ->
            Tag = make_ref(), % lets the receive skip the older messages
            Payee ! {deposit, Amount, self(), Tag},
            receive Tag -> Teller ! {answer, Amount} end,
            account(Teller, Balance - Amount);
        {deposit, Amount, Payer, Tag} ->
            Payer ! Tag,
            account(Teller, Balance + Amount)
    end.

%% ---- fjcreate ----

create_workers(0) ->
    ok;
create_workers(Left) ->
    spawn(fun single_worker/0) ! {work, ?ANGLE},
    create_workers(Left - 1).

single_worker() ->
    receive {work, Angle} -> sine(Angle) end,
    report(1).

%% ---- fib and skynet ----

fib(N) when N =< 2 ->
    1;
fib(N) ->
    Parent = self(),
    spawn(fun() -> Parent ! {answer, fib(N - 1)} end),
    spawn(fun() -> Parent ! {answer, fib(N - 2)} end),
    collect(2, 0).

skynet(First, Leaves) when Leaves =< 1 ->
    First;
skynet(First, Leaves) ->
    Parent = self(),
    Each = Leaves div ?SKYNET_CHILDREN,
    [spawn(fun() -> Parent ! {answer, skynet(First + I * Each, Each)} end) || I <- indices(?SKYNET_CHILDREN)],
    collect(?SKYNET_CHILDREN, 0).

%% ---- philosophers: a set of forks is a bit mask ----

forks(Seat) -> (1 bsl Seat) bor (1 bsl ((Seat + 1) rem ?PHILOSOPHERS)).

arbitrator(Taken, Meals) ->
    receive
        {hungry, Forks, Philosopher} when Taken band Forks =:= 0 ->
            Philosopher ! eat,
            arbitrator(Taken bor Forks, Meals);
        {hungry, _, Philosopher} ->
            Philosopher ! denied,
            arbitrator(Taken, Meals);
        {done, Forks} ->
            arbitrator(Taken bxor Forks, Meals + 1);
        leave ->
            report(Meals),
            arbitrator(Taken, 0)
    end.

philosopher(Arbitrator, _, 0) ->
    Arbitrator ! leave;
philosopher(Arbitrator, Forks, MealsLeft) ->
    Arbitrator ! {hungry, Forks, self()},
    receive
        eat ->
            Arbitrator ! {done, Forks},
            philosopher(Arbitrator, Forks, MealsLeft - 1);
        denied ->
            philosopher(Arbitrator, Forks, MealsLeft)
    end.

%% ---- dictionary: the values are in the process dictionary, the fastest table of a process ----

dictionary() ->
    receive
        {read, Key, Client} ->
            Client ! {answer, case get(Key) of undefined -> 0; Value -> Value end};
        {write, Key, Value, Client} ->
            put(Key, Value),
            Client ! {answer, Value}
    end,
    dictionary().

client(_, _, _, N, N, Sum) ->
    report(Sum);
client(Dictionary, I, Seed, Done, N, Sum) ->
    Drawn = random(Seed),
    Key = I * ?DICTIONARY_KEYS_EACH + Drawn div 10 rem ?DICTIONARY_KEYS_EACH,
    case Drawn rem 10 of
        0 -> Dictionary ! {write, Key, Done, self()};
        _ -> Dictionary ! {read, Key, self()}
    end,
    client(Dictionary, I, Drawn, Done + 1, N, collect(1, Sum)).

%% ---- sieve ----

sieve_source(Filter, Number, N) when Number > N ->
    Filter ! {sum, 2};
sieve_source(Filter, Number, N) ->
    Filter ! {candidate, Number},
    sieve_source(Filter, Number + 2, N).

spawn_filter() -> spawn_for_bursts(fun() -> filter([], none) end).

filter(Primes, Next) ->
    receive
        {candidate, Number} = Candidate ->
            case has_factor(Primes, Number) of
                true -> filter(Primes, Next);
                false when Next =/= none -> filter(Primes, pass(Next, Candidate));
                false when length(Primes) < ?SIEVE_PRIMES_EACH -> filter(Primes ++ [Number], none);
                false -> filter(Primes, pass(spawn_filter(), Candidate))
            end;
        {sum, Sum} when Next =:= none ->
            report(Sum + lists:sum(Primes));
        {sum, Sum} ->
            Next ! {sum, Sum + lists:sum(Primes)}
    end.

pass(Next, Candidate) ->
    Next ! Candidate,
    Next.

has_factor([], _) -> false;
has_factor([Prime | Primes], Number) -> Number rem Prime =:= 0 orelse has_factor(Primes, Number).

%% ---- nqueens: a board is a list of columns, the last row first ----

master(Solvers, Dealt, Finished, Solutions) ->
    receive
        {board, _} = Board ->
            member(Dealt rem ?QUEENS_WORKERS, Solvers) ! Board,
            master(Solvers, Dealt + 1, Finished, Solutions);
        {finished, Found} when Finished + 1 =:= Dealt ->
            report(Solutions + Found);
        {finished, Found} ->
            master(Solvers, Dealt, Finished + 1, Solutions + Found)
    end.

solver(Master, N) ->
    receive
        {board, Board} when length(Board) =:= ?QUEENS_SPLIT_ROWS ->
            Master ! {finished, count_solutions(Board, N - ?QUEENS_SPLIT_ROWS, 0, N, 0)};
        {board, Board} ->
            [Master ! {board, [Column | Board]} || Column <- indices(N), is_safe(Board, Column, 1)],
            Master ! {finished, 0}
    end,
    solver(Master, N).

count_solutions(_, 0, _, _, Found) ->
    Found + 1;
count_solutions(_, _, N, N, Found) ->
    Found;
count_solutions(Board, RowsLeft, Column, N, Found) ->
    Total =
        case is_safe(Board, Column, 1) of
            true -> count_solutions([Column | Board], RowsLeft - 1, 0, N, Found);
            false -> Found
        end,
    count_solutions(Board, RowsLeft, Column + 1, N, Total).

is_safe([], _, _) -> true;
is_safe([Queen | _], Column, Apart) when Queen =:= Column; Queen - Column =:= Apart; Column - Queen =:= Apart -> false;
is_safe([_ | Board], Column, Apart) -> is_safe(Board, Column, Apart + 1).
