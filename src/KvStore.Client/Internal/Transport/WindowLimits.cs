namespace KvStore.Client.Internal.Transport;

/// <summary>The parameters of a <see cref="SendWindow"/>.</summary>
/// <param name="SlowSizeMin">The size to which slow responses can shrink the window. Throttling goes lower.</param>
/// <param name="QueueingMax">A response is slow if it takes this much longer than two of the shortest ones.</param>
/// <param name="AttemptTimeout">A response that takes this long is always slow.</param>
internal sealed record WindowLimits(int InitialSize, int SlowSizeMin, TimeSpan QueueingMax, TimeSpan AttemptTimeout)
{
    public const int StreamSize = 1024, UnaryWriteSize = 128;

    /// <summary>A node serves the initial size in milliseconds, so a smaller window would cost throughput.</summary>
    public static WindowLimits OfStream(TimeSpan attemptTimeout) =>
        new(StreamSize, StreamSize, TimeSpan.FromMilliseconds(50), attemptTimeout);

    /// <summary>Unary calls cost more CPU time, and their attempts are repeated if they time out.</summary>
    public static WindowLimits OfUnaryCalls(bool isWrite, TimeSpan attemptTimeout) => isWrite
        ? new(UnaryWriteSize, SendWindow.SizeMin, attemptTimeout, attemptTimeout)
        : new(StreamSize, UnaryWriteSize, attemptTimeout, attemptTimeout);
}
