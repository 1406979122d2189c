# The Elixir node of cli_elixir_views_test.sh. It runs the package Mesh if ERL_LIBS points to it, and otherwise
# mesh_peer.exs. Its argument is the program `mesh`.
Code.ensure_loaded?(Mesh) or Code.require_file("mesh_peer.exs", __DIR__)
Code.require_file("../../../chaos/mixed/member.ex", __DIR__)

defmodule Views do
  alias Mesh.Actors.ActorOwnerSupervisor
  alias Mesh.Cluster.{Capabilities, Rebalancing}

  @nodes [:"c@127.0.0.1", :"d@127.0.0.1"]

  @spec main([String.t()]) :: :ok
  def main([program]) do
    Logger.configure(level: :critical)
    {:ok, _} = Mesh.Supervisor.start_link([])
    Enum.each(@nodes, &Node.connect/1)
    await(@nodes, fn -> Mesh.nodes_for(:game) end)
    a_difference_is_shown_until_it_ends(program)
    a_failed_registration_is_completed()
    a_leaked_process_is_abandoned()
    owners_start_under_the_lock(program)
    await("ok", fn -> state(program, hd(@nodes)) end)
  end

  # The C nodes take a suspended Rebalancing for a registration, and repair nothing meanwhile.
  @spec a_difference_is_shown_until_it_ends(String.t()) :: :ok
  defp a_difference_is_shown_until_it_ends(program) do
    :ok = :sys.suspend(Rebalancing)

    for node <- @nodes do
      await("views differ", fn ->
        :ok = :erpc.call(hd(@nodes), Capabilities, :update_capabilities_from_remote, [node(), [:game]])
        state(program, node)
      end)
    end

    :ok = :sys.resume(Rebalancing)
    await("ok", fn -> state(program, hd(@nodes)) end)
    await(@nodes, fn -> :erpc.call(hd(@nodes), Mesh, :nodes_for, [:game]) end)
  end

  # It leaves this node unannounced, in the rebalancing mode and without owners. Elixir Mesh would need a minute to end
  # the mode, and would never do the rest.
  @spec a_failed_registration_is_completed() :: :ok
  defp a_failed_registration_is_completed do
    :ok = Supervisor.terminate_child(Mesh.Supervisor, ActorOwnerSupervisor)
    {:error, {:sync_shards_failed, _}} = Mesh.register_capabilities([:game])
    {:ok, _} = Supervisor.restart_child(Mesh.Supervisor, ActorOwnerSupervisor)
    await(@nodes ++ [node()], fn -> 1..50 |> Enum.map(&where("id_#{&1}")) |> Enum.uniq() |> Enum.sort() end)
  end

  # Elixir Mesh can lose the entry of a process that restarts while it is being stopped, and then starts another. The C
  # nodes still know the pid of the first.
  @spec a_leaked_process_is_abandoned() :: :ok
  defp a_leaked_process_is_abandoned do
    id = Enum.find(Enum.map(1..50, &"id_#{&1}"), &(where(&1) == node()))
    leak(id)
    :ok = :erpc.call(hd(@nodes), Capabilities, :update_capabilities_from_remote, [node(), [:game]])
    :ok = :erpc.call(List.last(@nodes), Capabilities, :update_capabilities_from_remote, [node(), [:game]])
    await(node(), fn -> where(id) end)
  end

  # The C nodes may look the process up once more, for the previous change.
  @spec leak(String.t()) :: :ok
  defp leak(id) do
    await(false, fn ->
      where(id)
      :ets.delete(Mesh.Actors.ActorTable, {:game, Echo, id})
      where(id) == node()
    end)
  end

  # A pass over the shards would stop the owners that a C node starts before its announcement. The node starts none
  # while a pass is running, so it drains and returns until it has.
  @spec owners_start_under_the_lock(String.t()) :: :ok
  defp owners_start_under_the_lock(program) do
    starts = :counters.new(1, [])
    :ok = :sys.install(ActorOwnerSupervisor, {:starts, &count_locked_start/3, starts})
    mover = "#{List.last(@nodes)}"

    await(true, fn ->
      for {flags, count} <- [{[], 2}, {["--undo"], 3}] do
        :ok = ActorOwnerSupervisor.sync_shards()
        {_, 0} = System.cmd(program, ["drain", mover | flags], stderr_to_stdout: true)
        await(count, fn -> length(Mesh.nodes_for(:game)) end)
      end

      :counters.get(starts, 1) > 0
    end)

    :ok = ActorOwnerSupervisor.sync_shards()
  end

  # Runs in the owners' supervisor. C nodes request the lock as :mesh, and passes with their pid.
  @spec count_locked_start(:counters.counters_ref(), term, term) :: :counters.counters_ref()
  defp count_locked_start(starts, event, _name) do
    lock = {ActorOwnerSupervisor, :sync_shards, node()}

    with {:in, {:"$gen_call", {caller, _}, {:start_child, _}}} <- event,
         [{_, :mesh, holders}] <- :ets.lookup(:global_locks, lock),
         true <- List.keymember?(holders, caller, 0),
         do: :counters.add(starts, 1, 1)

    starts
  end

  @spec state(String.t(), node) :: String.t()
  defp state(program, node) do
    {json, 0} = System.cmd(program, ["capabilities", "--json", "--node", "#{node}"])
    [state] = Regex.run(~r/"state": "([^"]*)"/, json, capture: :all_but_first)
    state
  end

  # All three nodes must reach the same process.
  @spec where(String.t()) :: node | tuple
  defp where(id) do
    ask = &GenServer.call({:mesh, &1}, {:call, :game, Echo, id, 2}, :infinity)

    with {:ok, pid, 1} <- Mesh.call(struct!(Mesh.Request, module: Echo, id: id, payload: 1, capability: :game)),
         [{:ok, ^pid, 2}, {:ok, ^pid, 2}] <- Enum.map(@nodes, ask),
         do: node(pid)
  end

  @spec await(term, (() -> term), integer) :: :ok
  defp await(wanted, look, until \\ System.monotonic_time(:second) + 50) do
    case look.() do
      ^wanted ->
        :ok

      other ->
        if System.monotonic_time(:second) > until, do: raise("expected #{inspect(wanted)}, got #{inspect(other)}")
        Process.sleep(20)
        await(wanted, look, until)
    end
  end
end

Views.main(System.argv())
