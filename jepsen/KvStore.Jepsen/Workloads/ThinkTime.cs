using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>Controls the pauses between a client's operations.</summary>
internal static class ThinkTime
{
    private const int LongRestOfReader = 30;
    private static readonly TimeSpan LongRest = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Waits for a random time of up to twice the mean. A reader sometimes waits much longer. Returns early when the
    /// load stops.
    /// </summary>
    public static async Task RestAsync(RecordingClient actor, TimeSpan mean, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Reader && actor.Random.Next(LongRestOfReader) == 0) mean = LongRest;
        await Task.Delay(mean * 2 * actor.Random.NextDouble(), stop).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing);
    }
}
