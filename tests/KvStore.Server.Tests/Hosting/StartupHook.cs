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
        // The heap grows as far as its current limit safely allows, however slowly the node reacts.
        while (true)
        {
            SpinWait.SpinUntil(() => GC.GetTotalMemory(false) < 0.85 * GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
            _retained = [_retained!, new byte[40_000]];
        }
    }) { IsBackground = true }.Start();
}
