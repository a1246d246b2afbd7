namespace KvStore.Node.Locks;

/// <summary>
/// The outcome of a claim, which is a request to acquire a lock. <see cref="Token"/> is set if the lock was acquired.
/// </summary>
public readonly record struct LockClaimResult(LockOutcome Outcome, ulong Token = 0);

public enum LockOutcome
{
    /// <summary>The claim holds the lock, and no group accepts an older token of the lock any more.</summary>
    Held,
    /// <summary>
    /// The lock was not free and the claim did not ask to wait, or the claim was withdrawn while it waited.
    /// </summary>
    NotHeld,
    /// <summary>The claim did not ask to wait, but its lease was already in the queue and keeps its position.</summary>
    Waiting,
}
