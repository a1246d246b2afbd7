using KvStore.StateMachine.History;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Commands;

/// <summary>The result of one command.</summary>
/// <remarks>
/// <see cref="Flag"/> and <see cref="Number"/> are the fields that are stored, hashed and sent between nodes. Their
/// meaning depends on the command, so all other code uses the named accessors. Rarely used content is kept behind a
/// single reference, because the struct is copied several times on its way to the caller.
/// </remarks>
public readonly record struct CommandResult(CommandStatus Status, Revision Revision, bool Flag = false, long Number = 0)
{
    /// <summary>
    /// Either a <see cref="KeyValue"/> or the bytes of a response. No result has both, so setting one replaces the
    /// other.
    /// </summary>
    private readonly object? _content;

    /// <summary>Whether <see cref="Current"/> is set. This check avoids copying the value.</summary>
    public bool HasCurrent => _content is KeyValue;

    /// <summary>The key's current value, if it is not what the command expected.</summary>
    public KeyValue? Current
    {
        get => _content is KeyValue current ? current : null;
        init => _content = value;
    }

    /// <summary>
    /// A transaction's serialized <c>TransactionResponse</c> without header and revision. If the command was refused,
    /// this is the reason as <see cref="RefusalEncoding"/> defines it.
    /// </summary>
    public byte[]? Response
    {
        get => _content as byte[];
        init => _content = value;
    }

    /// <summary>
    /// Whether another attempt of the refused command got no answer, so that it may have been applied. Only the
    /// calling node sets this, and it is neither stored nor sent.
    /// </summary>
    internal bool HasUnansweredAttempt { get; init; }

    /// <summary>Decodes the reason of a refused command. Returns null if the result has none.</summary>
    internal Refusal? ReadRefusal() =>
        Status != CommandStatus.Ok && Response is { Length: > 0 } bytes ? RefusalEncoding.Decode(bytes) : null;

    /// <summary>Returns the error message of a refused command, or the fallback if the result has no reason.</summary>
    internal string DescribeRefusal(string fallback = "") => ReadRefusal()?.Message ?? fallback;

    /// <summary>
    /// Whether the client session stores the result. If not, the command was certainly not applied, and the client may
    /// retry it with the same sequence number.
    /// </summary>
    internal bool IsFinal => Status is not (CommandStatus.ResourceExhausted or CommandStatus.FenceUnregistered
        or CommandStatus.KeyLocked or CommandStatus.Aborted or CommandStatus.EpochNotMatch
        or CommandStatus.NeedsCoordinator);

    /// <summary>
    /// Returns the result of a command that is blocked by a key lock. The argument is the sequence number, within this
    /// group, of the prepared transaction that holds the lock.
    /// </summary>
    internal static CommandResult LockedBy(long part) => new(CommandStatus.KeyLocked, default, Flag: true, part);

    /// <summary>The size of the referenced content in bytes, excluding the struct itself.</summary>
    internal long ContentBytes => _content switch
    {
        KeyValue current => current.Key.Length + current.Value.Length,
        byte[] response => response.Length,
        _ => 0,
    };

    // Commands on keys

    /// <summary>Delete: the key existed.</summary>
    internal bool Existed { get => Flag; init => Flag = value; }

    /// <summary>CompareAndSwap, a transaction or a range check: the conditions held.</summary>
    internal bool Succeeded { get => Flag; init => Flag = value; }

    /// <summary>Increment: the new value.</summary>
    internal long Sum { get => Number; init => Number = value; }

    /// <summary>CompareAndSwap after a mismatch: the remaining TTL of <see cref="Current"/>.</summary>
    internal ulong RemainingTtlMilliseconds { get => (ulong)Number; init => Number = (long)value; }

    /// <summary>
    /// A transaction's result in a named session: its values have been replaced by digests. Only
    /// <see cref="Sessions.LargeResults.Restore"/> may read its response.
    /// </summary>
    internal bool HasDigests { get => Number != 0 && _content is byte[]; init => Number = value ? 1 : 0; }

    // Group commands

    /// <summary>Whether the command changed anything. This is the default meaning of the flag.</summary>
    internal bool HasChanged { get => Flag; init => Flag = value; }

    /// <summary>The id of the object that the command created or found, such as a session, lease or hand-off.</summary>
    internal ulong Id { get => (ulong)Number; init => Number = (long)value; }

    /// <summary>The number of loaded keys, expired keys, removed commit records or adopted ranges.</summary>
    internal long Count { get => Number; init => Number = value; }

    /// <summary>ExpireKeys: more keys have expired and are waiting to be deleted.</summary>
    internal bool HasMoreDue { get => Flag; init => Flag = value; }

    /// <summary>
    /// For a HoldHistory command, the timestamp of the range's newest writes in Unix seconds, or 0 if it is not known
    /// yet.
    /// </summary>
    internal ulong HeldSecond { get => (ulong)Number; init => Number = (long)value; }

    /// <summary>
    /// For a HoldHistory command that failed with FailedPrecondition, the reason why the retention hold was refused.
    /// </summary>
    internal HoldRefusal HoldRefusal { get => (HoldRefusal)Number; init => Number = (long)value; }

    // Leases

    /// <summary>
    /// For a GrantLease command that failed with LeaseExists, whether the existing lease has expired or was revoked,
    /// but still has keys to delete.
    /// </summary>
    internal bool IsIdStillEnding { get => Flag; init => Flag = value; }

    /// <summary>KeepLeasesAlive: every lease was renewed.</summary>
    internal bool AreAllAlive { get => Flag; init => Flag = value; }

    /// <summary>RevokeLease in an etcd keyspace: how many keys remain to be deleted.</summary>
    internal long KeysLeft { get => Number; init => Number = value; }

    /// <summary>For an AnnounceLease command, whether the group that owns the lease has already confirmed it.</summary>
    internal bool IsConfirmed { get => Flag; init => Flag = value; }

    /// <summary>AnnounceLease: the id of the announcement, which the later confirmation must match.</summary>
    internal ulong Ticket { get => (ulong)Number; init => Number = (long)value; }

    /// <summary>RegisterLeaseUser: the lease is closing, so the group must not accept puts with it.</summary>
    internal bool IsLeaseClosing { get => Number != 0; init => Number = value ? 1 : 0; }

    /// <summary>EndLeases: the leases have no keys left in the group.</summary>
    internal bool AreAllGone => Flag;

    // Locks

    /// <summary>AcquireLock: the lease holds the lock with <see cref="Token"/>.</summary>
    internal bool IsGranted => Flag;

    /// <summary>AcquireLock and WithdrawClaim: the fencing token with which the lease holds the lock.</summary>
    internal ulong Token { get => (ulong)Number; init => Number = (long)value; }

    /// <summary>AcquireLock: the lease's 1-based position in the queue, or 0 if the lease is not waiting.</summary>
    internal long QueuePosition { get => IsGranted ? 0 : Number; init => Number = value; }

    // Transactions across ranges

    /// <summary>
    /// For a KeyLocked result, true if this command needs the locked key. False if the command was refused only because
    /// an earlier command in its batch was blocked.
    /// </summary>
    internal bool IsFirstLocked { get => Flag; init => Flag = value; }

    /// <summary>A preview: no key lock conflicts with the part.</summary>
    internal bool IsUnlocked { get => Flag; init => Flag = value; }

    /// <summary>ResolvePart: the transaction has committed.</summary>
    internal bool IsCommitted { get => Flag; init => Flag = value; }

    /// <summary>DecideTransaction: the timestamp of the commit record, or null if there is none.</summary>
    internal ulong? CommitSecond
    {
        get => Number == 0 ? null : (ulong)(Number - 1);
        init => Number = value is { } second ? (long)second + 1 : 0;
    }

    /// <summary>The NodeErrorReason of a prepare that a node refused with ResourceExhausted.</summary>
    internal int NodeReason { get => (int)Number; init => Number = value; }
}
