/// <summary>
/// Makes a thread of the server program fail when a line arrives on standard input. The runtime finds a startup hook
/// only under this name, outside any namespace.
/// </summary>
internal static class StartupHook
{
    private static object[]? _retained;

    public static void Initialize() => new Thread(() =>
    {
        if (Console.ReadLine() is not "exhaust" and var line) throw new InvalidOperationException(line);
        while (true) _retained = [_retained!, new byte[4000]];
    }) { IsBackground = true }.Start();
}
