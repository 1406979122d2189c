# The Elixir node of cli_elixir_stop_test.sh.
defmodule Stop do
  @patience_ms 60_000

  @spec main([String.t()]) :: :ok
  def main([dir, relay, gateway, hasty, holder]) do
    forwarded(:"relay@127.0.0.1", relay, dir)
    pushed(:"gateway@127.0.0.1", gateway, dir)
    overdue(:"hasty@127.0.0.1", hasty, dir)
    local(:"holder@127.0.0.1", holder, dir)
    IO.puts("passed")
  end

  @spec forwarded(node, String.t(), String.t()) :: term
  defp forwarded(node, os_pid, dir) do
    pending = begin_call(node, "#{dir}/forwarded")
    terminate(os_pid)
    await(fn -> slow(node, "new", dir) == {:error, :stopping} end)
    {:error, :stopping} = slow(node, "refused", "#{dir}/refused")
    File.touch!("#{dir}/forwarded")
    {:ok, _, :done} = Task.await(pending, @patience_ms)
    false = File.exists?("#{dir}/refused.refused")
  end

  @spec pushed(node, String.t(), String.t()) :: term
  defp pushed(node, os_pid, dir) do
    plaza = &call(:"holder@127.0.0.1", {:call, :hall, Plaza, "a", &1})
    ref = Process.monitor({:mesh, node})
    {:ok, _} = call(node, {:join, ref, :hall, Plaza, "a", %{}})
    pending = Task.async(fn -> call(node, {:push, ref, :hold, %{}, timeout: :infinity}) end)
    await(fn -> match?({:ok, _, 1}, plaza.("held")) end)
    terminate(os_pid)
    await(fn -> slow(node, "new", dir) == {:error, :stopping} end)
    {:error, :stopping} = call(node, {:push, ref, :number, %{}})
    {:ok, _, _} = plaza.("release")
    {:ok, _} = Task.await(pending, @patience_ms)
  end

  # The call has been handled, so it must not look like a refused one.
  @spec overdue(node, String.t(), String.t()) :: term
  defp overdue(node, os_pid, dir) do
    pending = begin_call(node, "#{dir}/overdue")
    terminate(os_pid)
    {:error, :lost} = Task.await(pending, @patience_ms)
    File.touch!("#{dir}/overdue")
  end

  @spec local(node, String.t(), String.t()) :: term
  defp local(node, os_pid, dir) do
    pending = begin_call(node, "#{dir}/local")
    terminate(os_pid)
    await(fn -> match?({:error, _}, slow(node, "new", dir)) end)
    File.touch!("#{dir}/local")
    {:ok, _, :done} = Task.await(pending, @patience_ms)
  end

  # Returns once the handler has got a call, which it answers when the file exists.
  @spec begin_call(node, String.t()) :: Task.t()
  defp begin_call(node, file) do
    id = Path.basename(file)
    pending = Task.async(fn -> slow(node, id, file) end)
    await(fn -> File.exists?("#{file}.#{id}") end)
    pending
  end

  @spec slow(node, String.t(), String.t()) :: term
  defp slow(node, id, file), do: call(node, {:call, :hall, Slow, id, file, nil, timeout: :infinity})

  @spec call(node, term) :: term
  defp call(node, request), do: GenServer.call({:mesh, node}, request, @patience_ms)

  @spec terminate(String.t()) :: term
  defp terminate(os_pid), do: {_, 0} = System.cmd("sh", ["-c", "kill -TERM #{os_pid}"])

  @spec await((() -> boolean)) :: term
  defp await(condition) do
    Task.await(Task.async(fn -> Enum.find(Stream.interval(5), fn _ -> condition.() end) end), @patience_ms)
  end
end

Stop.main(System.argv())
