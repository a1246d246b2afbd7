using System.Diagnostics;

namespace KvStore.Fixtures;

/// <summary>
/// Waits for a condition by polling. The time limit is generous, because it only keeps a bug from hanging the test run.
/// </summary>
internal static class Patiently
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private const int PollMillisecondsMin = 2, PollMillisecondsMax = 20;

    public static async Task FiredAsync(CancellationToken fired)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = fired.Register(done.SetResult);
        await done.Task.WaitAsync(Limit, CancellationToken.None);
    }

    public static Task UntilAsync(Func<bool> isSo, string what) => UntilAsync(() => Task.FromResult(isSo()), what);

    public static async Task UntilAsync(Func<Task<bool>> isSoAsync, string what)
    {
        var begin = Stopwatch.GetTimestamp();
        while (!await isSoAsync())
        {
            var waited = Stopwatch.GetElapsedTime(begin);
            if (waited > Limit) throw new TimeoutException($"Timed out waiting until {what}.");
            // Poll less often as the wait gets longer, because evaluating the condition often makes a call to a node.
            await Task.Delay(Math.Clamp((int)waited.TotalMilliseconds / 20, PollMillisecondsMin, PollMillisecondsMax));
        }
    }
}
