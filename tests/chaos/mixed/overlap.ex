defmodule Mixed.Overlap do
  @moduledoc """
  Rounds of overlapping changes among up to four Elixir nodes and four C nodes. In each, two to four nodes join,
  register, unregister, stop or are killed at about the same time, while handlers are slow and calls arrive. Within two
  seconds of the last change's end, every id must answer from every node and have exactly one process, and that must
  last. All nodes may have the capability `shared`; C nodes also have `native`. One C node remains after each round,
  unless `elixir_only` is set. tests/simulated/sim/mixed.c simulates the same on a logical clock.
  """
  alias Mixed.{Census, Fleet}

  @promise_ms 2000
  @untimed_ms 30_000
  @spread_ms 400
  @pause_ms 250
  @call_ms 700
  @slow_calls 8
  @slow_ms 300..2000

  defstruct options: [], registered: [], seen: MapSet.new(), times: [], broken: 0, failed_registrations: 0

  @typep t :: %__MODULE__{options: keyword, registered: [Fleet.name()], seen: Census.seen(), times: [integer]}
  @typep change ::
           {:join | :join_and_register | :register | :fail_to_register | :unregister | :stop | :kill, Fleet.name()}

  @doc "Returns whether the promise has held in every round."
  @spec run(pos_integer, keyword) :: boolean
  def run(rounds, options) do
    opening =
      [join_and_register: "e1", join_and_register: "e2"] ++ if(options[:elixir_only], do: [], else: [join: "c1"])

    run = play_round(%__MODULE__{options: options}, opening)
    run = Enum.reduce(2..rounds//1, run, fn _, run -> play_round(run, choose(run)) end)
    times = Enum.sort(run.times)

    IO.puts(
      "mixed: the promise held in #{rounds - run.broken} of #{rounds} rounds, with #{run.failed_registrations} failed " <>
        "registrations; all ids answered after #{Enum.at(times, div(rounds, 2))} ms, at most #{List.last(times)} ms"
    )

    run.broken == 0
  end

  # ---- changes ----

  # Keeps a node that serves each capability.
  @spec choose(t) :: [change]
  defp choose(run) do
    {keepers, names} =
      if run.options[:elixir_only],
        do: {run.registered, Fleet.names("e")},
        else: {Fleet.running("c"), Fleet.names("c") ++ Fleet.names("e")}

    for name <- Enum.take_random(names -- Enum.take_random(keepers, 1), Enum.random(2..4)),
        do: {Enum.random(changes_of(name, name in Fleet.running(), name in run.registered)), name}
  end

  @spec changes_of(Fleet.name(), boolean, boolean) :: [atom]
  defp changes_of("c" <> _, false, _registered), do: [:join]
  defp changes_of("c" <> _, true, _registered), do: [:stop, :kill]
  defp changes_of("e" <> _, false, _registered), do: [:join, :join_and_register]
  defp changes_of("e" <> _, true, false), do: [:register, :register, :fail_to_register]
  defp changes_of("e" <> _, true, true), do: [:stop, :kill, :unregister, :unregister, :register]

  @spec play_round(t, [change]) :: t
  defp play_round(run, changes) do
    IO.write("#{Time.truncate(Time.utc_now(), :millisecond)} ")
    IO.write(Enum.map_join(changes, ", ", fn {what, name} -> "#{what} #{name}" end))
    slow_down(run)
    caller = call_meanwhile(run)

    results =
      for change <- changes do
        {delay_ms, options} = {Enum.random(0..@spread_ms), [{:wait_for, Enum.random(0..1)} | run.options]}
        Task.async(fn -> with :ok <- Process.sleep(delay_ms), do: change(change, options) end)
      end
      |> Task.await_many(:infinity)

    ended_ms = now_ms()
    send(caller.pid, :stop)
    failed = Enum.reject(results, &(&1 == :ok))
    Enum.each(failed, &IO.write(" (#{inspect(&1, limit: 3)})"))
    added = for {what, name} <- changes, what in [:register, :join_and_register, :fail_to_register], do: name
    registered = (run.registered -- Enum.map(changes, &elem(&1, 1))) ++ added
    run = %{run | registered: registered, failed_registrations: run.failed_registrations + length(failed)}
    check(run, caller, ended_ms)
  end

  # Elixir Mesh fails a registration if another node leaves during it. The node has the capability all the same.
  @spec change(change, keyword) :: term
  defp change({:join, name}, options), do: Fleet.start(name, options)
  defp change({:register, name}, _), do: :rpc.call(Fleet.node_of(name), Mesh, :register_capabilities, [[:shared]])
  defp change({:unregister, name}, _), do: :rpc.call(Fleet.node_of(name), Mesh, :register_capabilities, [[]])
  defp change({:stop, name}, _), do: Fleet.stop(name, :TERM)
  defp change({:kill, name}, _), do: Fleet.stop(name, :KILL)

  defp change({:join_and_register, name}, options),
    do: with(:ok <- Fleet.start(name, options), do: change({:register, name}, options))

  # The owners' supervisor restarts after a fourth crash of an owner. Here that coincides with the registration.
  defp change({:fail_to_register, name}, options) do
    owners = [Mesh.Supervisor, Mesh.Actors.ActorOwnerSupervisor]
    :ok = :erpc.call(Fleet.node_of(name), Supervisor, :terminate_child, owners)
    result = change({:register, name}, options)
    {:ok, _} = :erpc.call(Fleet.node_of(name), Supervisor, :restart_child, owners)
    result
  end

  # In Elixir Mesh, a slow handler delays its whole shard. So these ids share none with those of the census.
  @spec slow_down(t) :: :ok
  defp slow_down(run) do
    shard = &:erlang.phash2(&1, run.options[:shards])
    taken = Enum.map(Census.ids(), shard)
    ids = for n <- 1..1000, shard.("slow_#{n}") not in taken, do: "slow_#{n}"

    for id <- Enum.take_random(ids, @slow_calls), name <- Enum.take_random(Fleet.running(), 1) do
      payload = {:sleep, Enum.random(@slow_ms)}
      spawn(fn -> Census.ask(name, {:shared, id}, payload, 5000) end)
    end

    :ok
  end

  # Calls during the changes may fail. The processes that they start must not be left over.
  @spec call_meanwhile(t) :: Task.t()
  defp call_meanwhile(run) do
    Task.async(fn ->
      Enum.reduce_while(Stream.cycle([nil]), MapSet.new(), fn _, seen ->
        {answered, _failed} = Census.call(Enum.take_random(Fleet.running(), 1), capabilities(run), @pause_ms)

        receive do
          :stop -> {:halt, MapSet.union(seen, answered)}
        after
          @pause_ms -> {:cont, MapSet.union(seen, answered)}
        end
      end)
    end)
  end

  # ---- checks ----

  # The first complete census without a fault must end in time, and one after the two seconds must confirm it.
  @spec check(t, Task.t(), integer) :: t
  defp check(run, caller, ended_ms) do
    limit_ms = if run.options[:untimed], do: @untimed_ms, else: @promise_ms
    run = %{run | seen: MapSet.union(run.seen, Task.await(caller))}
    {run, first_faults} = converge(run, ended_ms + limit_ms, [])
    took_ms = now_ms() - ended_ms
    Process.sleep(max(@promise_ms - took_ms, 0))
    {run, later_faults} = converge(run, if(run.options[:untimed], do: now_ms() + limit_ms, else: now_ms()), [])
    faults = if(took_ms > limit_ms, do: ["it took #{took_ms} ms" | first_faults], else: []) ++ later_faults
    IO.puts(": #{length(Fleet.running())} nodes, #{took_ms} ms, #{length(faults)} faults")
    for fault <- Enum.take(faults, 4), do: IO.puts("    " <> fault)
    if faults != [], do: Enum.each(Fleet.running(), &IO.puts("    #{&1} sees #{inspect(view(&1))}"))
    %{run | times: [took_ms | run.times], broken: run.broken + min(length(faults), 1)}
  end

  # Repeats the census until it has no fault, or until_ms has passed. Returns the faults of the last one that had any,
  # or none if the first had none or one ended in time.
  @spec converge(t, integer, [String.t()]) :: {t, [String.t()]}
  defp converge(run, until_ms, earlier) do
    {run, faults} = count(run, @call_ms)

    cond do
      now_ms() >= until_ms -> {run, if(faults == [], do: earlier, else: faults)}
      faults == [] -> {run, []}
      true -> with :ok <- Process.sleep(100), do: converge(run, until_ms, faults)
    end
  end

  @spec count(t, pos_integer) :: {t, [String.t()]}
  defp count(run, timeout_ms) do
    names = Fleet.running()
    {answered, failed} = Census.call(names, capabilities(run), timeout_ms)
    # Not all that have answered still live: C nodes move shards among each other for a while.
    seen = run.seen |> Census.reachable() |> MapSet.union(answered) |> Census.living(names)
    wanted = Enum.sort(for name <- run.registered ++ Fleet.running("c"), do: Fleet.node_of(name))
    differing = for name <- names, view(name) != wanted, do: "#{name} does not see #{inspect(wanted)}"
    {%{run | seen: seen}, failed ++ Census.doubled(seen) ++ differing}
  end

  @spec view(Fleet.name()) :: term
  defp view(name), do: :rpc.call(Fleet.node_of(name), Mesh, :nodes_for, [:shared], 5000)

  @spec capabilities(t) :: [atom]
  defp capabilities(run), do: if(run.options[:elixir_only], do: [:shared], else: [:shared, :native])

  @spec now_ms() :: integer
  defp now_ms, do: System.monotonic_time(:millisecond)
end
