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
-define(SHOPPERS, 100).
-define(CART_LINES, 20).
-define(PRODUCTS, {<<"green tea">>, <<"jam">>, <<"rye bread">>, <<"olive oil">>, <<"rice">>, <<"lemons">>,
                   <<"dark chocolate">>, <<"coffee beans">>}).
-define(LOGMAP_SERIES, 10).
-define(FILTER_CHANNELS, 8).
-define(FILTER_STAGES, 3).
-define(FILTER_SAMPLES, 128).
-define(FILTER_WINDOW, 16).
-define(ROUTER_WRITERS, 10).
-define(ROUTER_ARCHIVES, 16).
-define(ROUTER_KEYS, 61).
-define(ROUTER_BATCH, 25).
-define(ROUTER_BODY_BYTES, 1024).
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
-record(item, {sku, qty, cents}).
-record(record, {key, writer, step, body}).

%% ---- Measuring ----

main([Workload, N]) ->
    register(?MODULE, self()),
    persistent_term:put(?MODULE, atomics:new(2, [])),
    expect(1),
    [{module, _} = code:ensure_loaded(Module) || Module <- [binary, lists, math, queue]],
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
start(carts, N) ->
    expect(?SHOPPERS),
    [spawn(fun() -> shopper(spawn(fun() -> cart([], 0) end), I, 0, N, 0) end) || I <- indices(?SHOPPERS)];
start(logmap, N) ->
    expect(?LOGMAP_SERIES),
    [spawn(fun() -> series(spawn(fun() -> rate((1384 + I) / 400) end), (I + 1) / 16, N, 0.0) end)
     || I <- indices(?LOGMAP_SERIES)];
start(filterbank, N) ->
    spawn(fun() ->
        Source = self(),
        Mixer = spawn(fun() -> mixer(Source, 0, N * ?FILTER_CHANNELS, 0.0) end),
        [Source ! send || _ <- indices(?FILTER_WINDOW)],
        source([spawn_channel(?FILTER_STAGES, (I + 1) / 8, Mixer) || I <- indices(?FILTER_CHANNELS)], 0, N)
    end);
start(router, N) ->
    expect(?ROUTER_ARCHIVES),
    Keys = list_to_tuple([<<"device/eu-west/", (integer_to_binary(I))/binary>> || I <- indices(?ROUTER_KEYS)]),
    Body = list_to_binary([I rem 251 || I <- indices(?ROUTER_BODY_BYTES)]),
    Archives = [spawn(fun() -> archive(I, 0) end) || I <- indices(?ROUTER_ARCHIVES)],
    Router = spawn(fun() -> router(list_to_tuple(Archives), N * ?ROUTER_WRITERS) end),
    [spawn(fun() -> writer(Router, I, Keys, Body, 0, N) end) || I <- indices(?ROUTER_WRITERS)];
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

%% ---- carts ----

shopper(_, _, N, N, Sum) ->
    report(Sum);
shopper(Cart, Seed, Done, N, Sum) ->
    Drawn = random(Seed),
    Item = #item{sku = member(Drawn div 8 rem 8, ?PRODUCTS), qty = 1 + Done rem 3, cents = Drawn rem 1000},
    Cart ! {add, Item, self()},
    case collect(1, 0) =:= ?CART_LINES orelse Done =:= N - 1 of
        true ->
            Cart ! {check_out, self()},
            receive
                {receipt, Lines, Letters, Cents} -> shopper(Cart, Drawn, Done + 1, N, Sum + Lines + Letters + Cents)
            end;
        false ->
            shopper(Cart, Drawn, Done + 1, N, Sum)
    end.

cart(Items, Count) ->
    receive
        {add, #item{qty = Qty} = Item, Shopper} when Qty >= 1 ->
            Shopper ! {answer, Count + 1},
            cart([Item | Items], Count + 1);
        {check_out, Shopper} ->
            Shopper ! receipt(Items, 0, 0, 0),
            cart([], 0)
    end.

receipt([], Lines, Letters, Sum) ->
    {receipt, Lines, Letters, Sum};
receipt([#item{sku = Sku, qty = Qty, cents = Cents} | Items], Lines, Letters, Sum) ->
    receipt(Items, Lines + 1, Letters + byte_size(Sku), Sum + Qty * Cents).

%% ---- logmap ----

series(_, _, 0, Sum) ->
    report(trunc(Sum * 1000));
series(Rate, Term, Left, Sum) ->
    Rate ! {compute, Term, self()},
    receive {term, Next} -> series(Rate, Next, Left - 1, Sum + Next) end.

rate(Value) ->
    receive {compute, Term, Series} -> Series ! {term, Value * Term * (1 - Term)} end,
    rate(Value).

%% ---- filterbank: a block is a list of floats ----

spawn_channel(0, _, Next) -> Next;
spawn_channel(Stages, Weight, Next) -> spawn_channel(Stages - 1, Weight, spawn(fun() -> stage(Next, Weight, 0.0) end)).

source(_, N, N) ->
    ok;
source(Channels, Sent, N) ->
    receive send -> ok end,
    Block = [float(Sample) || Sample <- lists:seq(Sent rem 7, Sent rem 7 + ?FILTER_SAMPLES - 1)],
    [Channel ! {block, Block} || Channel <- Channels],
    source(Channels, Sent + 1, N).

stage(Next, Weight, Previous) ->
    receive
        {block, Block} ->
            Next ! {block, two_taps(Block, Weight, Previous)},
            stage(Next, Weight, lists:last(Block))
    end.

two_taps([], _, _) ->
    [];
two_taps([Sample | Later], Weight, Previous) when is_float(Sample), is_float(Weight), is_float(Previous) ->
    [Sample * 0.5 + Previous * Weight | two_taps(Later, Weight, Sample)].

mixer(_, Blocks, Blocks, Sum) ->
    report(trunc(Sum * 512));
mixer(Source, Mixed, Blocks, Sum) ->
    receive
        {block, Block} ->
            (Mixed + 1) rem ?FILTER_CHANNELS =:= 0 andalso (Source ! send),
            mixer(Source, Mixed + 1, Blocks, Sum + hd(Block) + lists:last(Block))
    end.

%% ---- router: all records share one body, which is never copied ----

writer(_, _, _, _, N, N) ->
    ok;
writer(Router, I, Keys, Body, Step, N) ->
    Router ! #record{key = member((7 * Step + I) rem ?ROUTER_KEYS, Keys), writer = self(), step = Step, body = Body},
    Step rem ?ROUTER_BATCH =:= ?ROUTER_BATCH - 1 andalso receive write -> ok end,
    writer(Router, I, Keys, Body, Step + 1, N).

router(Archives, 0) ->
    [Archive ! close || Archive <- tuple_to_list(Archives)];
router(Archives, Left) ->
    receive
        #record{key = Key} = Record ->
            Chosen = (binary:at(Key, byte_size(Key) - 2) * 10 + binary:last(Key)) rem ?ROUTER_ARCHIVES,
            member(Chosen, Archives) ! Record,
            router(Archives, Left - 1)
    end.

archive(I, Sum) ->
    receive
        #record{writer = Writer, step = Step, body = Body} ->
            Step rem ?ROUTER_BATCH =:= ?ROUTER_BATCH - 1 andalso (Writer ! write),
            archive(I, Sum + I + byte_size(Body) + binary:at(Body, Step rem ?ROUTER_BODY_BYTES));
        close ->
            report(Sum)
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
