# The Elixir node of cli_elixir_rights_test.sh.
defmodule Rights do
  @host :"host@127.0.0.1"
  @relay :"relay@127.0.0.1"
  @patience_ms 60_000

  @spec main() :: :ok
  def main do
    for node <- [@host, @relay] do
      connect(node, System.monotonic_time(:millisecond) + @patience_ms)
      allowed(node, :open)
      denied(node, :closed)
    end

    # A forwarded request needs the right of both nodes.
    allowed(@host, :direct)
    denied(@relay, :direct)
    IO.puts("passed")
  end

  # The BEAM loads its TLS code during the first handshake. On a busy machine, that outlasts the 7 s of one attempt.
  @spec connect(node, integer) :: :ok
  defp connect(node, until_ms) do
    cond do
      Node.connect(node) == true -> :ok
      System.monotonic_time(:millisecond) > until_ms -> raise "no connection to #{node}"
      true -> with :ok <- Process.sleep(100), do: connect(node, until_ms)
    end
  end

  @spec allowed(node, atom) :: term
  defp allowed(node, capability) do
    ref = Process.monitor({:mesh, node})
    {:ok, _} = call(node, {:join, ref, capability, Plaza, "a", %{}, as: "ada"})
    {:ok, nil} = call(node, {:push, ref, :flood, [1, 2]})

    receive do
      {:mesh_event, ^ref, "noise", _} -> :ok = call(node, {:leave, ref})
    after
      @patience_ms -> raise "no event"
    end
  end

  @spec denied(node, atom) :: term
  defp denied(node, capability) do
    ref = Process.monitor({:mesh, node})
    {:error, :denied} = call(node, {:join, ref, capability, Plaza, "a", %{}, as: "ada"})
    {:error, :noprocess} = call(node, {:push, ref, :number, %{}})
    {:error, :denied} = call(node, {:call, capability, Plaza, "a", :number, nil, as: "ada"})
  end

  @spec call(node, term) :: term
  defp call(node, request), do: GenServer.call({:mesh, node}, request, @patience_ms)
end

Rights.main()
