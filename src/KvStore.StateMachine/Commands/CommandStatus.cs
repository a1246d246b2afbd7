namespace KvStore.StateMachine.Commands;

/// <summary>Persisted numbers (stored results).</summary>
public enum CommandStatus : byte
{
    Ok = 0,
    /// <summary>CompareAndSwap: what was expected is not there; <see cref="CommandResult.Current"/> is.</summary>
    Mismatch = 1,
    /// <summary>The range is not owned by this group at that epoch: not applied.</summary>
    EpochNotMatch = 2,
    /// <summary>
    /// The client session has ended, or the sequence lies below what the client said it no longer awaits: outcome
    /// unknown.
    /// </summary>
    SessionExpired = 3,
    /// <summary>
    /// Increment of something that is not a decimal number, or overflow; <see cref="CommandResult.Current"/> is what is
    /// there.
    /// </summary>
    NotANumber = 4,
    Fenced = 5,
    InvalidArgument = 6,
    /// <summary>The lease of a put is unknown or has ended: nothing was applied.</summary>
    LeaseNotFound = 7,
    /// <summary>A transaction crosses colocation units: nothing was applied.</summary>
    NotColocated = 8,
    /// <summary>A transaction needs a key that is not there: nothing was applied.</summary>
    FailedPrecondition = 9,
    /// <summary>A lease of the chosen id is there already: nothing was applied.</summary>
    LeaseExists = 15,
    /// <summary>
    /// A table of the group is full (leases and their keys, locks and their queues): not applied and not kept, so that
    /// the same command may be tried again.
    /// </summary>
    ResourceExhausted = 16,
    /// <summary>A token that no lock was ever given. Nothing was applied.</summary>
    LockNotFound = 20,
    /// <summary>
    /// The group has not been registered at the lock's home for this token: not applied and not kept; the same command
    /// may be tried again after registering.
    /// </summary>
    FenceUnregistered = 22,
    /// <summary>
    /// The lock's group grants no lock until it has been reconciled after a recovery: not applied and not kept.
    /// </summary>
    Reconciling = 23,
    /// <summary>The write would enlarge the keyspace beyond its storage quota: nothing was applied.</summary>
    QuotaExceeded = 30,
    /// <summary>
    /// A prepared part holds a conflicting key lock. The command is not applied and not kept, and can be proposed again
    /// when that part has been released.
    /// </summary>
    KeyLocked = 70,
    /// <summary>An attempt of a transaction across groups was aborted. It is not kept, so another may follow.</summary>
    Aborted = 71,
    /// <summary>The command names a revision that has been compacted: nothing was applied.</summary>
    Compacted = 130,
    /// <summary>The command names a revision that the range has not reached: nothing was applied.</summary>
    FutureRevision = 131,
}
