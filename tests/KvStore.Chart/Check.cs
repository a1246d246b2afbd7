using System.Diagnostics;

namespace KvStore.Chart;

internal static class Check
{
    /// <summary>
    /// The timeout for waiting on a condition. Its only purpose is to keep a faulty product from hanging the test.
    /// </summary>
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    public static void That(bool condition, string failure)
    {
        if (!condition) throw new CheckFailedException(failure);
    }

    public static void Equal<T>(T expected, T actual, string what) =>
        That(Equals(expected, actual), $"{what}: expected '{expected}', got '{actual}'");

    public static Task UntilAsync(Func<bool> condition, string what) =>
        UntilAsync(() => Task.FromResult(condition()), what);

    public static async Task UntilAsync(Func<Task<bool>> condition, string what)
    {
        var begin = Stopwatch.GetTimestamp();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (!await condition())
        {
            That(Stopwatch.GetElapsedTime(begin) < Limit, $"Timed out waiting until {what}.");
            await timer.WaitForNextTickAsync();
        }
    }
}
