# The BEAM side of the interoperability benchmarks: the node that calls C, and the BEAM-to-BEAM contenders.
#
#   elixir beam.exs ROW                       a contender: one BEAM node calls another
#   elixir … beam.exs serve ROW               the called node, echo@127.0.0.2; runs until its input ends
#   elixir … beam.exs call ROW WHO NODE MS    the calling node, load@127.0.0.1; calls for MS ms and reports as WHO
#
# Callers do the same work for every target, and check every reply. Each node has its own loopback address and the same
# port, so no epmd is needed.
Code.require_file("mesh_peer.exs", __DIR__)

defmodule Counter do
  use GenServer
  def start_link(_id, _init_arg), do: GenServer.start_link(__MODULE__, 0)
  def init(count), do: {:ok, count}
  def handle_call(%{action: :increment}, _from, count), do: {:reply, count + 1, count + 1}
  def handle_call(%{action: :read}, _from, count), do: {:reply, count, count}
end

defmodule Echo do
  use GenServer
  def init(nil), do: {:ok, nil}
  def handle_call(term, _from, nil), do: {:reply, term, nil}
end

defmodule Bench do
  @run_ms 2000
  @warm_up_us 200_000

  def report(row, who, value),
    do: IO.puts(~s({"bench":"#{row}","who":"#{who}","value":#{round(value)},"unit":"1/s"}))

  # ---- callers ----

  # Runs fun in every caller, with the number of the caller and how often: more and more often until that takes long
  # enough to say how often it fits the time, and then so often. Returns how many were done a second.
  def per_second(callers, run_ms, fun, each \\ 1) do
    us = swarm(callers, fun, each)

    if us < @warm_up_us do
      per_second(callers, run_ms, fun, each * 2)
    else
      each = max(1, div(each * run_ms * 1000, us))
      callers * each * 1_000_000 / swarm(callers, fun, each)
    end
  end

  defp swarm(callers, fun, each) do
    {us, _} =
      :timer.tc(fn ->
        1..callers
        |> Enum.map(fn caller -> Task.async(fn -> fun.(caller, each) end) end)
        |> Task.await_many(:infinity)
      end)

    us
  end

  # What each row calls, and how: returns the rate.
  def call("echo_100b", who, node, ms), do: echo(who, node, ms, 500, record(1))
  def call("echo_10kb", who, node, ms), do: echo(who, node, ms, 100, records(10_000))
  def call("echo_1mb", who, node, ms), do: echo(who, node, ms, 8, records(1_000_000))

  # A call of Mesh.call when it has found the owner. Bench.Nothing is a function in C that does nothing.
  def call("beam_to_c", "beam_limit", node, ms), do: increments(ms, &rpc(node, Bench.Nothing, &1, &2))

  def call("beam_to_c", _who, node, ms),
    do: counted(ms, &rpc(node, Mesh.Actors.ActorOwner, &1, &2))

  # The whole of Mesh.call, in Elixir.
  def call("c_to_beam", "genserver", _node, ms) do
    counted(ms, fn id, action ->
      {:ok, _pid, count} =
        Mesh.call(%Mesh.Request{module: Counter, id: id, payload: %{action: action}, capability: :bench})

      count
    end)
  end

  # ---- echo: GenServer.call to pids, as many as there are callers ----

  defp echo(who, node, ms, callers, term) do
    pids = echoes(who, node, callers)
    per_second(callers, ms, fn caller, each -> echo(elem(pids, caller - 1), term, each) end)
  end

  defp echo(_pid, _term, 0), do: :ok

  defp echo(pid, term, left) do
    ^term = GenServer.call(pid, term, :infinity)
    echo(pid, term, left - 1)
  end

  defp echoes("mesh", node, count) do
    List.to_tuple(
      for i <- 1..count do
        {:ok, pid, :hello} = GenServer.call({:mesh, node}, {:call, :bench, Echo, "echo_#{i}", :hello})
        pid
      end
    )
  end

  defp echoes("beam", node, count), do: :erpc.call(node, Bench, :start_echoes, [count])

  def start_echoes(count), do: List.to_tuple(for _ <- 1..count, do: elem(GenServer.start(Echo, nil), 1))

  # As programs have them, 100 bytes each when it is encoded.
  defp record(i), do: %{id: i, name: "player_#{rem(i, 900) + 100}, of the red team, fourth round", score: i * 1.5, state: :playing}

  defp records(bytes) do
    one = :erlang.external_size([record(1)])
    for i <- 1..div(bytes, one - 2), do: record(i)
  end

  # ---- what Mesh 0.1.4 does: 500 callers, 1,000 processes ----

  @callers 500
  @targets List.to_tuple(for i <- 0..999, do: "actor_#{i}")

  defp rpc(node, module, id, action) do
    {:ok, _pid, count} = :rpc.call(node, module, :call, [id, %{action: action}, Counter, :bench, nil], 5000)
    count
  end

  # What has been counted where it was done must be what was sent.
  defp counted(ms, ask) do
    sum = fn -> @targets |> Tuple.to_list() |> Enum.map(&ask.(&1, :read)) |> Enum.sum() end
    before = sum.()
    made = :counters.new(1, [])
    rate = increments(ms, ask, made)
    true = sum.() - before == :counters.get(made, 1)
    rate
  end

  defp increments(ms, ask, made \\ :counters.new(1, [])) do
    per_second(@callers, ms, fn caller, each ->
      increment(ask, caller * 7, each)
      :counters.add(made, 1, each)
    end)
  end

  defp increment(_ask, _at, 0), do: :ok

  defp increment(ask, at, left) do
    true = ask.(elem(@targets, rem(at, 1000)), :increment) >= 1
    increment(ask, at + 1, left - 1)
  end

  # ---- nodes ----

  @echo :"echo@127.0.0.2"
  @port "4382"

  defp node_args(name, ip) do
    erl = "-start_epmd false -erl_epmd_port #{@port} -kernel inet_dist_use_interface {#{ip}}"
    ["--name", name, "--cookie", "bench", "--erl", erl, __ENV__.file]
  end

  def contend(row) do
    elixir = System.find_executable("elixir")
    serve = node_args("echo@127.0.0.2", "127,0,0,2") ++ ["serve", row]
    call = node_args("load@127.0.0.1", "127,0,0,1") ++ ["call", row, contender(row), "#{@echo}", "#{@run_ms}"]
    echo = Port.open({:spawn_executable, elixir}, [:binary, args: serve])
    {_, status} = System.cmd(elixir, call, into: IO.stream(:stdio, :line))
    Port.close(echo)
    System.halt(status)
  end

  defp contender("echo_" <> _), do: "beam"
  defp contender(_), do: "genserver"

  def serve(row) do
    if not String.starts_with?(row, "echo_") do
      Mesh.Supervisor.start()
      :ok = Mesh.register_capabilities([:bench])
    end

    Process.register(self(), :bench)
    IO.gets("")
    System.halt(0)
  end

  # A node in C is there when it lets itself be connected to, a BEAM node when its script says so.
  def await("c_to_beam", _who, node) do
    Mesh.Supervisor.start()
    await(fn -> serves?(node) and Mesh.nodes_for(:bench) == [node] end)
  end

  def await(_row, who, node) when who in ~w(mesh beam_limit), do: await(fn -> Node.connect(node) == true end)
  def await(_row, _who, node), do: await(fn -> serves?(node) end)

  defp await(there), do: true = Enum.any?(1..100, fn _ -> there.() or Process.sleep(100) != :ok end)
  defp serves?(node), do: Node.connect(node) == true and :erpc.call(node, Process, :whereis, [:bench]) != nil
end

case System.argv() do
  ["serve", row] ->
    Bench.serve(row)

  ["call", row, who, node, ms] ->
    node = String.to_atom(node)
    Bench.await(row, who, node)
    Bench.report(row, who, Bench.call(row, who, node, String.to_integer(ms)))

  [row] when row in ~w(beam_to_c c_to_beam echo_100b echo_10kb echo_1mb) ->
    Bench.contend(row)

  _ ->
    IO.puts(:stderr, "usage: beam.exs ROW")
    System.halt(2)
end
