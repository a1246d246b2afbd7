namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Decides whether a queue reserves its keys before a commit. A reservation costs consensus rounds, and helps only
/// while other clients write the same keys. Not thread-safe.
/// </summary>
internal sealed class ReservationPolicy
{
    /// <summary>
    /// The number of consecutive conflicts after which the queue reserves its keys. It is one less than the limit for a
    /// transaction outside a queue, because a conflict has already occurred by the time a queue is created.
    /// </summary>
    private const int ConflictsMax = CommitCalls.ConflictsBeforeReservation - 1;

    /// <summary>
    /// The number of commits with a reservation after which one commit runs without it, to test whether other clients
    /// still write the keys.
    /// </summary>
    private const int ReservedCommits = 32;

    private int _conflicts;
    private int _reservedCommitsLeft;

    public bool Reserves(Turn first) =>
        _reservedCommitsLeft > 0 || first.Conflicts >= CommitCalls.ConflictsBeforeReservation;

    public void Conflicted()
    {
        if (++_conflicts >= ConflictsMax) _reservedCommitsLeft = ReservedCommits;
    }

    public void Committed()
    {
        if (_reservedCommitsLeft > 0) _reservedCommitsLeft--;
        else _conflicts = 0;
    }

    /// <summary>
    /// Stops reserving, because a reservation was refused or the transactions use keys that cannot be predicted.
    /// </summary>
    public void Suspend() => _reservedCommitsLeft = 0;
}
