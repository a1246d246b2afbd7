namespace KvStore.Client.Internal;

/// <summary>
/// Exponential backoff with jitter. The delay doubles with each attempt up to a limit, and is randomly shortened by up
/// to half, so that many clients do not retry at the same time.
/// </summary>
internal sealed class Backoff(TimeSpan min, TimeSpan max, TimeProvider time)
{
    private const int DoublingsMax = 20;

    public long Now => time.GetTimestamp();

    public static TimeSpan WithJitter(TimeSpan pause) => pause * (1 - (0.5 * Ambient.Random.NextDouble()));

    public TimeSpan After(int attempts) =>
        WithJitter(TimeSpan.FromTicks(Math.Min(max.Ticks, min.Ticks << Math.Clamp(attempts, 0, DoublingsMax))));

    /// <summary>Returns the result of <see cref="After"/> in timestamp ticks of the time provider.</summary>
    public long Ticks(int attempts) => ToTicks(After(attempts));

    public long ToTicks(TimeSpan span) => (long)(span.TotalSeconds * time.TimestampFrequency);
}
