/// <summary>
/// Makes a thread of the server program fail when a line arrives on standard input. The runtime finds a startup hook
/// only under this name, outside any namespace.
/// </summary>
internal static class StartupHook
{
    private static object[]? _retained;

    public static void Initialize() => new Thread(() =>
    {
        var order = Console.ReadLine();
        if (order == "allocate") _retained = new object[1 << 28];
        if (order != "grow") throw new InvalidOperationException(order);
        // Grow the heap only while it is below 85% of its current limit, so that a node that reacts slowly does not run
        // out of memory.
        while (true)
        {
            SpinWait.SpinUntil(() => GC.GetTotalMemory(false) < 0.85 * GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
            _retained = [_retained!, new byte[40_000]];
        }
    }) { IsBackground = true }.Start();
}
