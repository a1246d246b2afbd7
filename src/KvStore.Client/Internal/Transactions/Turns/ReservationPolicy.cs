namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Decides whether a queue reserves its keys before a commit. A reservation costs consensus rounds, and helps only
/// while other clients write the same keys. Not thread-safe.
/// </summary>
internal sealed class ReservationPolicy
{
    /// <summary>The conflicts in a row that show other writers. One more precedes a queue's creation.</summary>
    private const int ConflictsMax = CommitCalls.ConflictsBeforeReservation - 1;

    /// <summary>After so many commits, one runs without a reservation to see whether the writers have left.</summary>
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

    /// <summary>A reservation was refused, or the transactions use keys that cannot be predicted.</summary>
    public void Suspend() => _reservedCommitsLeft = 0;
}
