# The Elixir node of cli_elixir_live_test.sh. The chat rooms run on c, and the plazas on d and f.
defmodule Live do
  @c :"c@127.0.0.1"
  @d :"d@127.0.0.1"
  @f :"f@127.0.0.1"
  @patience_ms 60_000

  @spec main([String.t()]) :: :ok
  def main([program, d, f, d_log]) do
    for node <- [@c, @d] do
      events(node, "events on #{node}")
      presence(node, "presence on #{node}")
      requests(node, "requests on #{node}")
      misplaced_key(node, "keys on #{node}")
    end

    dropped_casts()
    order_under_load()
    link_loss()
    drain(program)
    full_link(program, d_log)
    node_end(@f, f, "-KILL")
    node_end(@d, d, "-TERM")
    IO.puts("passed")
  end

  @spec events(node, String.t()) :: term
  defp events(node, id) do
    {ada, {:ok, %{owner: "ada", lines: []}}} = join(node, Room, id, as: "ada")
    {_, {:error, {:refused, 403, "This room" <> _}}} = join(node, Room, id, as: "bob")
    {:ok, %{number: 1}} = call(node, {:push, ada, :say, %{id: "1", text: "hello"}})
    %{from: "ada", text: "hello"} = event(ada, "said")
    {:error, {:refused, 422, _}} = call(node, {:push, ada, "say", %{id: "2", text: ""}})
    {:error, {:refused, 404, _}} = call(node, {:push, ada, :shout, "hello"})

    {:ok, nil} = call(node, {:push, ada, :invite, "bob"})
    {bob, {:ok, %{lines: [%{text: "hello"}]}}} = join(node, Room, id, %{as: "bob"})
    {:ok, nil} = call(node, {:push, ada, :expel, "bob"})
    :ejected = ended(bob)
    {:error, :noprocess} = call(node, {:push, bob, :say, "hello"})
    :ok = call(node, {:leave, ada})
    {_, {:error, :nomodule}} = join(node, Nobody, id, [])
  end

  # Bob exits, and Eve leaves by a cast.
  @spec presence(node, String.t()) :: term
  defp presence(node, id) do
    {ada, {:ok, _}} = join(node, Room, id, as: "ada")
    %{} = event(ada, "presence_state")
    await_diff(ada, :joins, "ada")
    for name <- ["bob", "eve"], do: {:ok, nil} = call(node, {:push, ada, :invite, name})
    bob = spawn_client(node, id, "bob")
    await_diff(ada, :joins, "bob")
    Process.exit(bob, :kill)
    await_diff(ada, :leaves, "bob")
    {eve, {:ok, _}} = join(node, Room, id, as: "eve")
    await_diff(ada, :joins, "eve")
    GenServer.cast({:mesh, node}, {:leave, eve})
    await_diff(ada, :leaves, "eve")
  end

  @spec requests(node, String.t()) :: term
  defp requests(node, id) do
    {ada, {:ok, _}} = join(node, Room, id, as: "ada")
    ask = &call(node, {:call, :chat, Room, id, &1, nil, &2})
    for _ <- 1..2, do: {:ok, _, {:ok, nil}} = ask.({:invite, "bob"}, as: "ada", key: "k")
    {:ok, _, {:error, 403, _}} = ask.({:invite, "bob"}, as: "eve", key: "k")
    {:error, :inval} = ask.({:invite, "eve"}, as: "ada", key: "k")
    {:ok, _, {:ok, nil}} = ask.({"invite", %{value: "eve"}}, as: "ada", claims: %{role: "admin"})
    %{"members" => ["ada", "bob"]} = event(ada, "members")
    %{"members" => ["ada", "bob", "eve"]} = event(ada, "members")
    {:ok, _, {:error, 404, _}} = ask.({:say, "not joined"}, as: "ada")
    {:ok, _, {:error, 400, _}} = ask.({:invite, "two", "names"}, as: "ada")
    {:ok, _, {:error, 400, _}} = ask.(:invite, as: "ada")
    {:error, :nomatch} = ask.(17, as: "ada")
    {:error, {:bad_option, :as}} = ask.(:invite, as: :ada)
    {:error, :inval} = ask.({:invite, "bob"}, as: "", key: "k")
  end

  @spec misplaced_key(node, String.t()) :: term
  defp misplaced_key(node, id) do
    for options <- [[key: "k"], %{key: "k"}, [timeout: 100, key: "k"]] do
      reply = call(node, {:call, :chat, Room, id, :x, options})
      # Only c has the module, and so knows that it reads no init_arg.
      if node == @c, do: {:error, {:misplaced_option, :key}} = reply, else: {:ok, _, _} = reply
    end

    {:ok, _, _} = call(node, {:call, :chat, Room, id, :x, [key: "k"], []})
    {:ok, _, _} = call(node, {:call, :chat, Room, id, :x, [key: "k", size: 3]})
  end

  # The first is over the limit of c. The call follows the last one to c.
  @spec dropped_casts() :: term
  defp dropped_casts do
    GenServer.cast({:mesh, @c}, {:cast, :chat, Room, "a", :binary.copy("x", 2_000_000)})
    GenServer.cast({:mesh, @d}, {:cast, :chat, Room, 17, :x})
    GenServer.cast({:mesh, @d}, {:cast, :chat, Nobody, "a", :x})
    {:error, :nomodule} = call(@d, {:call, :chat, Nobody, "a", :x})
  end

  # Clients join while lines are said. Each reply comes first, and the events continue its history.
  @spec order_under_load() :: term
  defp order_under_load do
    {ada, {:ok, _}} = join(@c, Room, "lobby", as: "ada")

    listeners =
      for n <- 1..200,
          {:ok, _} = call(@c, {:push, ada, :say, %{id: "#{n}", text: "line"}}),
          rem(n, 10) == 1 do
        Task.async(fn -> listen(Enum.random([@c, @d, @f]), 200) end)
      end

    Task.await_many(listeners, @patience_ms)
  end

  @spec listen(node, pos_integer) :: term
  defp listen(node, last) do
    ref = make_ref()
    send({:mesh, node}, {:"$gen_call", {self(), :tag}, {:join, ref, :chat, Room, "lobby", nil}})
    {:tag, {:ok, %{lines: lines}}} = receive(do: (first -> first))
    for n <- (List.last(lines).number + 1)..last//1, do: %{number: ^n} = event(ref, "said")
  end

  @spec link_loss() :: term
  defp link_loss do
    {ada, {:ok, _}} = join(@c, Room, "link", as: "ada")
    {:ok, nil} = call(@c, {:push, ada, :invite, "bob"})
    {bob, {:ok, _}} = join(@d, Room, "link", as: "bob")
    await_diff(ada, :joins, "bob")
    true = Node.disconnect(@d)
    :noconnection = ended(bob)
    await_diff(ada, :leaves, "bob")
    {:error, :noprocess} = call(@d, {:push, bob, :say, "hello"})
    {_, {:ok, _}} = join(@d, Room, "link", as: "bob")
  end

  @spec drain(String.t()) :: term
  defp drain(program) do
    id = plaza_on(@f, 1, System.monotonic_time(:millisecond) + @patience_ms)
    {before, {:ok, _}} = join(@c, Plaza, id, [])
    {_, 0} = System.cmd(program, ["drain", to_string(@f)])
    {:lost, _} = ended(before)
    {again, {:ok, _}} = join(@f, Plaza, id, [])
    @d = plaza_node(id)
    {:ok, nil} = call(@f, {:push, again, :flood, [1, 2]})
    {:binary, <<0, 0>>} = event(again, "noise")
  end

  # This node is frozen while 100 MiB of events are sent to it.
  @spec full_link(String.t(), String.t()) :: term
  defp full_link(program, log) do
    {ref, {:ok, _}} = join(@d, Plaza, "full", [])

    {_, 0} =
      System.shell("""
      kill -STOP #{System.pid()}
      #{program} call plaza Plaza full '{:flood, [100, 1048576]}' --as ada --node #{@d}
      timeout 60 sh -c 'until grep -q limit=endpoint_queue #{log}; do sleep 0.05; done'
      kill -CONT #{System.pid()}
      """)

    {:lost, :busy} = ended(ref)
    {_, {:ok, _}} = join(@d, Plaza, "full", [])
  end

  # On a busy machine, the node can count as down for a while. It has no shards until it is back.
  @spec plaza_on(node, pos_integer, integer) :: String.t()
  defp plaza_on(node, n, until_ms) do
    id = to_string(rem(n, 100))

    cond do
      plaza_node(id) == node -> id
      System.monotonic_time(:millisecond) < until_ms -> plaza_on(node, n + 1, until_ms)
      true -> raise "no plaza runs on #{node}"
    end
  end

  @spec plaza_node(String.t()) :: node
  defp plaza_node(id) do
    {:ok, pid, _} = call(@c, {:call, :plaza, Plaza, id, "held"})
    node(pid)
  end

  @spec node_end(node, String.t(), String.t()) :: term
  defp node_end(node, os_pid, signal) do
    {ada, {:ok, _}} = join(@c, Room, signal, as: "ada")
    {:ok, nil} = call(@c, {:push, ada, :invite, "bob"})
    {bob, {:ok, _}} = join(node, Room, signal, as: "bob")
    await_diff(ada, :joins, "bob")
    {_, 0} = System.cmd("sh", ["-c", "kill #{signal} #{os_pid}"])
    true = ended(bob) in [:noconnection, {:lost, :stopping}]
    await_diff(ada, :leaves, "bob")
  end

  @spec call(node, term) :: term
  defp call(node, request), do: GenServer.call({:mesh, node}, request, @patience_ms)

  @spec join(node, module, String.t(), keyword | map) :: {reference, term}
  defp join(node, module, id, options) do
    ref = Process.monitor({:mesh, node})
    capability = if module == Plaza, do: :plaza, else: :chat
    {ref, call(node, {:join, ref, capability, module, id, %{}, options})}
  end

  @spec spawn_client(node, String.t(), String.t()) :: pid
  defp spawn_client(node, id, name) do
    spawn(fn ->
      {ref, {:ok, _}} = join(node, Room, id, as: name)
      ended(ref)
    end)
  end

  @spec event(reference, String.t()) :: term
  defp event(ref, name) do
    receive do
      {:mesh_event, ^ref, ^name, payload} -> payload
    after
      @patience_ms -> raise "no event #{name}"
    end
  end

  @spec await_diff(reference, :joins | :leaves, String.t()) :: term
  defp await_diff(ref, kind, name) do
    Map.has_key?(event(ref, "presence_diff")[kind], name) or await_diff(ref, kind, name)
  end

  @spec ended(reference) :: term
  defp ended(ref) do
    receive do
      {:mesh_ended, ^ref, why} -> why
      {:DOWN, ^ref, :process, _, why} -> why
    after
      @patience_ms -> raise "the join does not end"
    end
  end
end

Live.main(System.argv())
