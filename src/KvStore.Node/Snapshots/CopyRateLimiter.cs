using KvStore.Node.Admission;
using KvStore.Raft;

namespace KvStore.Node.Snapshots;

/// <summary>
/// Limits the rate at which a node sends snapshots and moving ranges, together. They obey both the configured limit and
/// the node's background budget. Thread-safe.
/// </summary>
/// <param name="bytesPerSecondMax">The configured limit, or 0 for no limit.</param>
/// <param name="admission">The background budget.</param>
internal sealed class CopyRateLimiter(long bytesPerSecondMax, BackgroundAdmission admission)
{
    /// <summary>
    /// If a chunk is sent late, which is common on a busy worker, the following chunks may be sent early to make up for
    /// the delay. This is the maximum delay that can be made up.
    /// </summary>
    private static readonly TimeSpan Credit = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private MonotonicTime _withinLimit;
    private long _next;

    /// <summary>The earliest time at which the next chunk may be sent.</summary>
    public MonotonicTime Next => new(Volatile.Read(ref _next));

    /// <summary>Whether a limit is configured.</summary>
    public bool IsLimited => bytesPerSecondMax > 0;

    /// <summary>Creates one copy's share of the limit that also covers bulk loads.</summary>
    public TransferShare NewShare() => new(admission.Limit);

    public bool Allows(MonotonicTime now) => now >= Next;

    /// <inheritdoc cref="BackgroundAdmission.PieceBytes"/>
    public int ChunkBytes(int bytesMax, MonotonicTime now) => admission.PieceBytes(bytesMax, now);

    public void Sent(int bytes, MonotonicTime now)
    {
        var admitted = admission.ChargeCopy(bytes, now);
        lock (_lock)
        {
            if (IsLimited)
                _withinLimit = (now - _withinLimit > Credit ? now + -Credit : _withinLimit)
                    + TimeSpan.FromSeconds((double)bytes / bytesPerSecondMax);
            var next = admitted > now && admitted > _withinLimit ? admitted : _withinLimit;
            Volatile.Write(ref _next, next.Nanoseconds);
        }
    }
}
