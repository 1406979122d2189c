# The Elixir node of cli_elixir_replies_test.sh. It runs the package Mesh if ERL_LIBS points to it, and otherwise
# mesh_peer.exs. Its argument is the file of cases.
Code.ensure_loaded?(Mesh) or Code.require_file("mesh_peer.exs", __DIR__)

defmodule Echo do
  use GenServer

  @spec start_link(term, term) :: GenServer.on_start()
  def start_link(_id, _init_arg), do: GenServer.start_link(__MODULE__, nil)

  @impl true
  def init(nil), do: {:ok, nil}

  @impl true
  def handle_call({:echo, reply}, _from, nil), do: {:reply, reply, nil}
end

defmodule Replies do
  @c :"c@127.0.0.1"
  @inquirers %{"c" => [CInquirer], "cpp" => [CppInquirer], "both" => [CInquirer, CppInquirer]}

  @spec main([String.t()]) :: :ok
  def main([path]) do
    Logger.configure(level: :warning)
    {:ok, _} = Mesh.Supervisor.start_link([])
    :ok = Mesh.register_capabilities([:echo])
    true = Node.connect(@c)
    await_echo(System.monotonic_time(:second) + 100)

    cases = for line <- File.stream!(path), not String.starts_with?(line, ["#", "\n"]), do: columns(line)
    true = length(cases) >= 90

    [] =
      for [callers, type, reply | outcomes] <- cases,
          inquirer <- @inquirers[callers],
          outcome = inquire(inquirer, type, elem(Code.eval_string(reply), 0)),
          outcome != List.last(outcomes),
          do: {inquirer, type, reply, outcome}

    IO.puts("passed")
  end

  @spec columns(String.t()) :: [String.t()]
  defp columns(line), do: line |> String.split("|") |> Enum.map(&String.trim/1)

  @spec inquire(module, String.t(), term) :: String.t()
  defp inquire(inquirer, type, reply) do
    request = {:call, :inquiries, inquirer, inspect(inquirer), {:inquire, type, "e", reply}, nil, timeout: 60_000}
    {:ok, _pid, outcome} = GenServer.call({:mesh, @c}, request, :infinity)
    outcome
  end

  # Waits until the C node has learnt of the capability.
  @spec await_echo(integer) :: :ok
  defp await_echo(until) do
    with outcome when outcome != "done" <- inquire(CInquirer, "void", :ok) do
      if System.monotonic_time(:second) > until, do: raise("the C node gets #{outcome}")
      Process.sleep(20)
      await_echo(until)
    end

    :ok
  end
end

Replies.main(System.argv())
