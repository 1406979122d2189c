# The Elixir node of cli_elixir_client_test.sh.
defmodule Client do
  alias MyApp.Actors

  @patience_ms 60_000

  @spec main([String.t()]) :: :ok
  def main([holder, relay]) do
    nodes = [:"absent@127.0.0.1", :"holder@127.0.0.1", :"relay@127.0.0.1", :"last@127.0.0.1"]
    Application.put_env(:my_app, :mesh_nodes, nodes)
    stop_under_load(:"holder@127.0.0.1", holder)
    stop_under_load(:"relay@127.0.0.1", relay)
    IO.puts("passed")
  end

  # Each process must have counted every call and cast once.
  @spec stop_under_load(node, String.t()) :: term
  defp stop_under_load(node, os_pid) do
    {:ok, 0} = add("idle", 0)
    true = node in Node.list(:connected)
    ids = for n <- 1..4, do: "#{node}/#{n}"
    senders = for id <- ids, do: Task.async(fn -> send_while_up(node, id, 0) end)
    {_, 0} = System.cmd("sh", ["-c", "kill -TERM #{os_pid}"])

    for {id, sent} <- Enum.zip(ids, Task.await_many(senders, @patience_ms)) do
      {:ok, ^sent} = add(id, 0)
    end
  end

  @spec send_while_up(node, String.t(), integer) :: integer
  defp send_while_up(node, id, sent) do
    :ok = Actors.cast({:app, Tally, id}, :add)
    {:ok, _} = add(id, 1)
    if node in Node.list(:connected), do: send_while_up(node, id, sent + 2), else: sent + 2
  end

  @spec add(String.t(), integer) :: term
  defp add(id, n), do: Actors.call({:app, Tally, id}, n, timeout: @patience_ms)
end

Client.main(System.argv())
