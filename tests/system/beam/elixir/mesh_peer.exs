# Emulation of a node that runs Elixir Mesh 0.1.4, written from that version's behaviour: it makes the same calls in
# the same order, gives the same replies, and has the same registered processes and restart limits. Its faults are
# kept, and so is the cost of a pass over all shards, since they decide its races. It logs nothing.
# A pass avoids protocols in its inner loops: outside Mix they are not consolidated, and would multiply its cost.
#
#   elixir --name a@127.0.0.1 --cookie mesh mesh_peer.exs
#
# Evaluates each input line, and prints its result as one line that begins with "= "; under iex, iex does that instead.
# Mesh is not running until the test sends `Mesh.Supervisor.start()`. A script that requires this file gets only the
# modules.

defmodule Mesh.Request do
  @enforce_keys [:module, :id, :payload, :capability]
  defstruct @enforce_keys ++ [init_arg: nil]
end

defmodule Mesh do
  alias Mesh.Cluster.{Capabilities, Rebalancing}

  def shard_for(id), do: :erlang.phash2(id, shard_count())
  def shards, do: 0..(shard_count() - 1)
  defp shard_count, do: Application.get_env(:mesh, :shards, 4096)

  def register_capabilities(capabilities), do: Capabilities.register_capabilities(capabilities)
  def nodes_for(capability), do: Capabilities.nodes_for(capability)
  def all_capabilities, do: Capabilities.all_capabilities()

  def owner_node(shard, capability) do
    case {nodes_for(capability), Application.get_env(:mesh, :hash_strategy)} do
      {[], _} -> {:error, :no_nodes}
      {nodes, nil} -> {:ok, Enum.at(nodes, rem(shard, length(nodes)))}
      {nodes, strategy} -> {:ok, strategy.owner_node(shard, capability, nodes)}
    end
  end

  def call(%Mesh.Request{} = request), do: remote(:call, request)
  def cast(%Mesh.Request{} = request), do: remote(:cast, request)

  defp remote(function, r) do
    if Rebalancing.rebalancing?(r.capability) do
      {:error, {:rebalancing, r.capability}}
    else
      case owner_node(shard_for(r.id), r.capability) do
        {:ok, node} -> ask(node, function, [r.id, r.payload, r.module, r.capability, r.init_arg])
        {:error, :no_nodes} -> {:error, {:no_nodes_for_capability, r.capability}}
      end
    end
  end

  # A local owner is called in the same way. An error of a cast has no clause in 0.1.4 either.
  defp ask(node, :call, args) do
    case :rpc.call(node, Mesh.Actors.ActorOwner, :call, args, 5000) do
      {:badrpc, reason} -> {:error, {:rpc_failed, reason}}
      answer -> answer
    end
  end

  defp ask(node, :cast, args) do
    case :rpc.call(node, Mesh.Actors.ActorOwner, :cast, args, 5000) do
      {:badrpc, reason} -> {:error, {:rpc_failed, reason}}
      :ok -> :ok
    end
  end
end

# Which node has which capabilities. A registration replaces the node's set, a node-up empties it, and of two updates
# about one node the later to arrive counts.
defmodule Mesh.Cluster.Capabilities do
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  def nodes_for(capability), do: GenServer.call(__MODULE__, {:nodes_for, capability})
  def all_capabilities, do: GenServer.call(__MODULE__, :all_capabilities)

  # A registration that fails stays in this node's table, and is not announced.
  def register_capabilities(node \\ node(), capabilities) do
    with :ok <- Mesh.Cluster.Rebalancing.coordinate_rebalancing(node, capabilities),
         do: Enum.each(Node.list(), &propagate(&1, node, capabilities))
  end

  # Returns before the table has changed.
  def update_capabilities_from_remote(node, capabilities),
    do: GenServer.cast(__MODULE__, {:register, node, MapSet.new(capabilities)})

  # Sends an entry to a node once Mesh runs there, and gives up after two seconds.
  defp propagate(to, node, capabilities) do
    until = System.monotonic_time(:millisecond) + 2000
    spawn(fn -> send_entry(to, [node, Enum.to_list(capabilities)], until) end)
  end

  defp send_entry(to, entry, until) do
    cond do
      is_pid(:rpc.call(to, Process, :whereis, [__MODULE__], 1000)) ->
        :rpc.cast(to, __MODULE__, :update_capabilities_from_remote, entry)

      System.monotonic_time(:millisecond) <= until ->
        Process.sleep(50)
        send_entry(to, entry, until)

      true ->
        :gave_up
    end
  end

  @impl true
  def init(_) do
    :ok = :net_kernel.monitor_nodes(true, node_type: :visible)
    {:ok, %{node() => MapSet.new()}}
  end

  @impl true
  def handle_call({:nodes_for, capability}, _from, table) do
    {:reply, Enum.sort(for {node, set} <- table, MapSet.member?(set, capability), do: node), table}
  end

  def handle_call(:all_capabilities, _from, table) do
    {:reply, Enum.sort(for {_, set} <- table, capability <- set, uniq: true, do: capability), table}
  end

  def handle_call({:register, node, set}, _from, table), do: {:reply, :ok, Map.put(table, node, set)}

  @impl true
  def handle_cast({:register, node, set}, table) do
    spawn(&Mesh.Actors.ActorOwnerSupervisor.sync_shards/0)
    {:noreply, Map.put(table, node, set)}
  end

  @impl true
  def handle_info({:nodeup, up, _}, table) do
    for {node, set} <- table, node != up, do: propagate(up, node, set)
    {:noreply, Map.put(table, up, MapSet.new())}
  end

  def handle_info({:nodedown, down, _}, table), do: {:noreply, Map.delete(table, down)}
end

# Passes over all shards after each node-up and node-down, one at a time, from 100 ms after its start.
defmodule Mesh.Cluster.Membership do
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @impl true
  def init(_), do: {:ok, nil, 100}

  @impl true
  def handle_info(:timeout, nil), do: {:noreply, :net_kernel.monitor_nodes(true, node_type: :visible)}
  def handle_info({_up_or_down, _node, _}, :ok), do: {:noreply, Mesh.Actors.ActorOwnerSupervisor.sync_shards()}
end

# Registrations, and the mode in which the node refuses calls. While this process registers, it answers nothing else,
# so the node's own calls wait. The steps on other nodes are: enter the mode, stop the actors whose shards move, start
# the owners, leave the mode. A failed step ends the registration, and leaves the mode on.
defmodule Mesh.Cluster.Rebalancing do
  use GenServer
  alias Mesh.Actors.{ActorOwnerSupervisor, ActorTable}
  alias Mesh.Cluster.Capabilities

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  def mode, do: GenServer.call(__MODULE__, :mode)
  def rebalancing?(capability), do: GenServer.call(__MODULE__, {:rebalancing?, capability})
  def coordinate_rebalancing(node, list), do: GenServer.call(__MODULE__, {:register, node, list}, 30_000)

  def enter_rebalancing_mode_local(list), do: GenServer.cast(__MODULE__, {:enter, list})
  def exit_rebalancing_mode_local(list), do: GenServer.cast(__MODULE__, {:exit, list})

  # An owner that is calling one of these actors crashes.
  def stop_actors_for_shards_local(changed, epoch \\ 0) do
    changed = MapSet.new(changed)

    ActorTable.stop(
      for({{capability, _, id}, _, _} = actor <- ActorTable.entries(), {Mesh.shard_for(id), capability} in changed, do: actor),
      {:rebalancing, epoch}
    )
  end

  @impl true
  def init(_), do: {:ok, %{entered: [], epoch: 0, failures: 0, failed_ms: nil}}

  @impl true
  def handle_call(:mode, _from, state), do: {:reply, if(state.entered == [], do: :active, else: :rebalancing), state}
  def handle_call({:rebalancing?, capability}, _from, state), do: {:reply, capability in state.entered, state}

  # After three failures in a row, it refuses registrations for a minute.
  def handle_call({:register, node, capabilities}, _from, state) do
    if state.failures >= 3 and System.monotonic_time(:millisecond) - state.failed_ms < 60_000 do
      {:reply, {:error, :circuit_breaker_open}, state}
    else
      result = register(node, capabilities, state.epoch + 1)
      failures = if result == :ok, do: 0, else: state.failures + 1
      now = System.monotonic_time(:millisecond)
      {:reply, result, %{state | epoch: state.epoch + 1, failures: failures, failed_ms: now}}
    end
  end

  @impl true
  def handle_cast({:enter, list}, state), do: {:noreply, %{state | entered: Enum.uniq(state.entered ++ list)}}
  def handle_cast({:exit, list}, state), do: {:noreply, %{state | entered: state.entered -- list}}

  defp register(node, capabilities, epoch) do
    shards = for shard <- Mesh.shards(), capability <- capabilities, do: {shard, capability}
    owners = fn -> for {shard, capability} <- shards, do: Mesh.owner_node(shard, capability) end
    old = owners.()
    :ok = GenServer.call(Capabilities, {:register, node, MapSet.new(capabilities)})
    moved = for {shard, {:ok, from}, {:ok, to}} <- Enum.zip([shards, old, owners.()]), from != to, do: {from, shard}

    with :ok <- step(capabilities, :rebalancing_mode_failed, __MODULE__, :enter_rebalancing_mode_local, [capabilities]),
         :ok <- stop(Enum.group_by(moved, &elem(&1, 0), &elem(&1, 1)), epoch),
         :ok <- step(capabilities, :sync_shards_failed, ActorOwnerSupervisor, :sync_shards, []) do
      _ = step(capabilities, :ignored, __MODULE__, :exit_rebalancing_mode_local, [capabilities])
      :ok
    end
  end

  # Each step asks anew which nodes have one of the capabilities and answer a ping.
  defp step(capabilities, failure, module, function, args) do
    listed = capabilities |> Enum.flat_map(&Mesh.nodes_for/1) |> Enum.uniq() |> Enum.sort()
    nodes = Enum.filter(listed, &(&1 == node() or Node.ping(&1) == :pong))
    failed = for node <- nodes, (result = :rpc.call(node, module, function, args, 10_000)) != :ok, do: {node, result}
    if failed == [], do: :ok, else: {:error, {failure, failed}}
  end

  # Half of the nodes are enough.
  defp stop(moved, epoch) do
    failed = for {node, list} <- moved, (result = stop_on(node, [list, epoch], 1)) != :ok, do: {node, result}
    if 2 * length(failed) <= map_size(moved), do: :ok, else: {:error, {:stop_actors_failed, failed}}
  end

  defp stop_on(node, args, try) do
    case :rpc.call(node, __MODULE__, :stop_actors_for_shards_local, args, 10_000 * try) do
      {:badrpc, :nodedown} ->
        {:error, {:node_down, node}}

      {:badrpc, reason} when try < 3 ->
        Process.sleep(if reason == :timeout, do: 500 * try + :rand.uniform(1000), else: 1000)
        stop_on(node, args, try + 1)

      {:badrpc, reason} ->
        {:error, {:rpc_failed, reason}}

      result ->
        result
    end
  end
end

# Once a minute: leaves the mode, even during a registration, and stops the actors of other nodes' shards.
defmodule Mesh.Cluster.Rebalancing.Reconciler do
  use GenServer
  alias Mesh.Actors.ActorTable
  alias Mesh.Cluster.Rebalancing

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @impl true
  def init(_), do: {:ok, nil, 60_000}

  @impl true
  def handle_info(_timeout, nil) do
    Rebalancing.exit_rebalancing_mode_local(Enum.filter(Mesh.all_capabilities(), &Rebalancing.rebalancing?/1))
    ActorTable.stop(Enum.filter(ActorTable.entries(), &misplaced?/1), :reconciliation)
    {:noreply, nil, 60_000}
  end

  defp misplaced?({{capability, _, id}, _, _}),
    do: match?({:ok, owner} when owner != node(), Mesh.owner_node(Mesh.shard_for(id), capability))
end

# The running actors, as {{capability, module, id}, pid, node}.
defmodule Mesh.Actors.ActorTable do
  use Agent

  def start_link(_), do: Agent.start_link(fn -> :ets.new(__MODULE__, [:named_table, :public]) end, name: __MODULE__)
  def entries, do: :ets.tab2list(__MODULE__)

  # An actor that traps exits is killed after three seconds.
  def stop(actors, reason) do
    until = System.monotonic_time(:millisecond) + 3000
    monitors = for {key, pid, _} <- actors, do: {key, pid, Process.monitor(pid), Process.exit(pid, reason)}

    Enum.each(monitors, fn {key, pid, monitor, _} ->
      receive do
        {:DOWN, ^monitor, _, _, _} -> :ok
      after
        max(until - System.monotonic_time(:millisecond), 0) -> Process.exit(pid, :kill)
      end

      :ets.delete(__MODULE__, key)
    end)
  end
end

# A process for each shard of this node. It starts the actors of the shard, and makes the calls to them itself: one that
# ends while it is called crashes the owner, which kills the others that it has called.
defmodule Mesh.Actors.ActorOwner do
  use GenServer
  alias Mesh.Actors.{ActorSupervisor, ActorTable}

  def start_link(shard), do: GenServer.start_link(__MODULE__, nil, name: via(shard))
  defp via(shard), do: {:via, Registry, {ActorOwnerRegistry, shard}}

  def call(id, payload, module, capability, init_arg \\ nil) do
    GenServer.call(via(Mesh.shard_for(id)), {:call, id, payload, module, capability, init_arg})
  end

  def cast(id, payload, module, capability, init_arg \\ nil) do
    GenServer.call(via(Mesh.shard_for(id)), {:cast, id, payload, module, capability, init_arg})
  end

  # The state has the key of each actor that it monitors.
  @impl true
  def init(nil) do
    Process.flag(:trap_exit, true)
    {:ok, %{}}
  end

  @impl true
  def handle_info({:DOWN, _, _, pid, _}, keys) do
    :ets.delete(ActorTable, keys[pid])
    {:noreply, Map.delete(keys, pid)}
  end

  def handle_info({:EXIT, _, _}, keys), do: {:noreply, keys}

  @impl true
  def terminate(_reason, keys) do
    for {_, key} <- keys, {_, pid, _} <- :ets.take(ActorTable, key), do: Process.exit(pid, :kill)
  end

  @impl true
  def handle_call({kind, id, payload, module, capability, init_arg}, _from, keys) do
    key = {capability, module, id}

    with {:ok, pid} <- actor(key, init_arg) do
      unless is_map_key(keys, pid), do: Process.monitor(pid)
      reply = if kind == :call, do: {:ok, pid, GenServer.call(pid, payload)}, else: GenServer.cast(pid, payload)
      {:reply, reply, Map.put(keys, pid, key)}
    else
      error -> {:reply, error, keys}
    end
  end

  defp actor(key, init_arg) do
    case :ets.lookup(ActorTable, key) do
      [{_, pid, _}] -> if Process.alive?(pid), do: {:ok, pid}, else: start(key, init_arg)
      [] -> start(key, init_arg)
    end
  end

  defp start({_capability, module, id} = key, init_arg) do
    child = %{id: key, start: {module, :start_link, [id, init_arg]}, restart: :temporary}

    with {:ok, pid} <- DynamicSupervisor.start_child(ActorSupervisor, child) do
      :ets.insert(ActorTable, {key, pid, node()})
      {:ok, pid}
    end
  end
end

# The owners' supervisor. A fourth crash within five seconds ends all owners, until the next pass.
defmodule Mesh.Actors.ActorOwnerSupervisor do
  alias Mesh.Actors.{ActorOwner, ActorTable}

  # A pass over all shards: an owner for each that is this node's in one of the capabilities, and none for the others.
  # It reads the table anew for each. A pass that finds the lock taken sleeps for a random time, which grows to seconds.
  def sync_shards, do: :global.trans({{__MODULE__, :sync_shards, node()}, self()}, &sync/0, [node()])

  defp sync do
    capabilities = Mesh.all_capabilities()

    Enum.each(Mesh.shards(), fn shard ->
      owns = Enum.any?(capabilities, &(Mesh.owner_node(shard, &1) == {:ok, node()}))

      case Registry.lookup(ActorOwnerRegistry, shard) do
        [] when owns -> DynamicSupervisor.start_child(__MODULE__, {ActorOwner, shard})
        [{owner, _}] when not owns -> stop(shard, owner)
        _ -> :ok
      end
    end)
  end

  # The actors end first, so an owner that is calling one crashes.
  defp stop(shard, owner) do
    for {{_, _, id} = key, pid, _} <- ActorTable.entries(), Mesh.shard_for(id) == shard do
      Process.exit(pid, :shutdown)
      :ets.delete(ActorTable, key)
    end

    DynamicSupervisor.terminate_child(__MODULE__, owner)
  end
end

defmodule Mesh.Supervisor do
  alias Mesh.{Actors, Cluster}

  # Only the emulation has this form.
  def start do
    {:ok, _} = start_link([])
    :ok
  end

  @spec start_link(keyword) :: Supervisor.on_start()
  def start_link(_options) do
    Supervisor.start_link(
      [
        Actors.ActorTable,
        {Registry, keys: :unique, name: ActorOwnerRegistry},
        Cluster.Capabilities,
        Cluster.Rebalancing,
        Cluster.Rebalancing.Reconciler,
        Cluster.Membership,
        {DynamicSupervisor, name: Actors.ActorSupervisor},
        {DynamicSupervisor, name: Actors.ActorOwnerSupervisor}
      ],
      strategy: :one_for_one,
      name: __MODULE__
    )
  end
end

# A process of the user, as the README of 0.1.4 has it, that also shows what can go wrong.
defmodule MyApp.Counter do
  use GenServer

  def start_link(id, first), do: GenServer.start_link(__MODULE__, {id, first || 0})

  @impl true
  def init({_id, :refuse}), do: {:stop, :refused}
  def init({id, first}), do: {:ok, {id, first}}

  @impl true
  def handle_call(%{action: :increment}, _from, {id, count}), do: {:reply, count + 1, {id, count + 1}}
  def handle_call(:where, _from, state), do: {:reply, node(), state}
  def handle_call(:crash, _from, _state), do: raise("as told")
  def handle_call(:stop, _from, state), do: {:stop, :normal, :stopping, state}
  def handle_call({:sleep, ms}, _from, state), do: {:reply, Process.sleep(ms), state}
  def handle_call({:echo, term}, _from, state), do: {:reply, term, state}

  @impl true
  def handle_cast(%{action: :increment}, {id, count}), do: {:noreply, {id, count + 1}}
end

defmodule Peer do
  def evaluate do
    case IO.gets("") do
      :eof ->
        System.halt(0)

      line ->
        value =
          try do
            {value, _} = Code.eval_string(line)
            value
          catch
            kind, reason -> {kind, reason}
          end

        IO.puts("= " <> inspect(value, limit: :infinity, printable_limit: :infinity, width: :infinity))
        evaluate()
    end
  end
end

in_iex = IEx.started?()
alone = not in_iex and Path.expand(hd(:init.get_plain_arguments())) == __ENV__.file

if in_iex or alone, do: Logger.configure(level: :none)

if alone do
  IO.puts("= ready")
  Peer.evaluate()
end
