namespace KvStore.StateMachine.Commands;

/// <summary>The status of a command's result. The numeric values are persisted in stored results.</summary>
public enum CommandStatus : byte
{
    Ok = 0,
    /// <summary>
    /// CompareAndSwap did not find the expected value. <see cref="CommandResult.Current"/> has the actual value.
    /// </summary>
    Mismatch = 1,
    /// <summary>This group does not own the range at the requested epoch. The command was not applied.</summary>
    EpochNotMatch = 2,
    /// <summary>
    /// The client session has expired, or the client has already acknowledged this sequence number. The outcome of the
    /// command is unknown.
    /// </summary>
    SessionExpired = 3,
    /// <summary>
    /// Increment found a value that is not a decimal number, or the sum would overflow.
    /// <see cref="CommandResult.Current"/> has the stored value.
    /// </summary>
    NotANumber = 4,
    Fenced = 5,
    InvalidArgument = 6,
    /// <summary>The lease of a put is unknown or has ended: nothing was applied.</summary>
    LeaseNotFound = 7,
    /// <summary>
    /// A transaction combines keys that are not guaranteed to stay in one range (they are in different colocation
    /// units). Nothing was applied.
    /// </summary>
    NotColocated = 8,
    /// <summary>A transaction needs a key that does not exist. Nothing was applied.</summary>
    FailedPrecondition = 9,
    /// <summary>A lease with the requested id already exists. Nothing was applied.</summary>
    LeaseExists = 15,
    /// <summary>
    /// The group's lease table or lock table is full. The command was not applied, and the client session does not
    /// store the result, so the command can be retried.
    /// </summary>
    ResourceExhausted = 16,
    /// <summary>
    /// The lease of a group command is closing, which its caller must not learn before the lease has ended. The node
    /// repeats the command, and never passes this status to a caller.
    /// </summary>
    LeaseClosing = 17,
    /// <summary>The fencing token was never issued for any lock. Nothing was applied.</summary>
    LockNotFound = 20,
    /// <summary>
    /// This group is not registered for the fencing token with the group that owns the lock. The command was not
    /// applied, and the client session does not store the result, so the command can be retried after registering.
    /// </summary>
    FenceUnregistered = 22,
    /// <summary>
    /// The group that owns the lock grants no locks until it has been reconciled after a recovery. The command was not
    /// applied, and the client session does not store the result.
    /// </summary>
    Reconciling = 23,
    /// <summary>The write would enlarge the keyspace beyond its storage quota: nothing was applied.</summary>
    QuotaExceeded = 30,
    /// <summary>
    /// A prepared transaction holds a conflicting key lock. The command was not applied, and the client session does
    /// not store the result. The command can be proposed again after the lock has been released.
    /// </summary>
    KeyLocked = 70,
    /// <summary>
    /// An attempt to run a transaction across groups was aborted. The client session does not store the result, so
    /// another attempt may follow.
    /// </summary>
    Aborted = 71,
    /// <summary>The command names a revision that has been compacted: nothing was applied.</summary>
    Compacted = 130,
    /// <summary>The command names a revision that the range has not reached: nothing was applied.</summary>
    FutureRevision = 131,
    /// <summary>
    /// The command's index entries are locked or lie in another group, so it needs two-phase commit. The command was
    /// not applied, and the client session does not store the result. The leader never passes this status to a caller.
    /// </summary>
    NeedsCoordinator = 220,
}
