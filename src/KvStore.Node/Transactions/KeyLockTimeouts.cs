namespace KvStore.Node.Transactions;

/// <summary>
/// The timeouts and lifetimes of key locks. Safety depends on none of them. On high-latency links, they are lower
/// bounds (<see cref="Transport.RoundTrips.Stretch"/>).
/// </summary>
internal static class KeyLockTimeouts
{
    /// <summary>How long an operation on a locked key may hold up the other operations of its batch.</summary>
    public static readonly TimeSpan BatchTimeout = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long a participant keeps a transaction prepared before it asks the coordinator for the outcome.
    /// </summary>
    public static readonly TimeSpan AskAfter = TimeSpan.FromMilliseconds(200);

    public static readonly TimeSpan SnapshotLifetime = TimeSpan.FromMilliseconds(250);

    public static readonly TimeSpan ReservationLifetime = TimeSpan.FromSeconds(1);

    public static readonly TimeSpan TurnLifetime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The timeout of one outcome query or Finish. The leader repeats a failed call in its next periodic check of
    /// unfinished transactions.
    /// </summary>
    public static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
}
