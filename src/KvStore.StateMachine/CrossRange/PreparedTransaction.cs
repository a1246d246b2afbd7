using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The prepared part of a transaction in one group. It holds its key locks until it is released. Any thread may use it.
/// </summary>
internal sealed class PreparedTransaction(PartState state, KeyLocks locks)
{
    private const long FixedBytes = 512, BytesPerLock = 64;

    private readonly Lock _gate = new();
    private Action? _callbacks;
    private bool _isClosed;
    private volatile bool _isReleased;

    /// <summary>
    /// The part's sequence number within the group. A command that is blocked by a key lock receives the number of the
    /// part that holds the lock.
    /// </summary>
    public long Number { get; } = (long)state.Number;

    public AttemptId Id { get; } = AttemptId.From(state.Command.Attempt);

    public PartKind Kind => Command.Kind;

    public PreparePart Command { get; } = state.Command;

    /// <summary>The position of the entry that prepared the part. Must not be modified.</summary>
    public TicketRecord Ticket { get; } = state.Ticket;

    public KeyLocks Locks { get; } = locks;

    /// <summary>The token of a reservation, and otherwise empty.</summary>
    public ByteString Reservation => Command.Reservation;

    /// <summary>The group time at which the part was prepared.</summary>
    public ulong PreparedAt { get; } = state.PreparedAtUs;

    /// <summary>
    /// The group time at which the key locks expire, if they were taken for a snapshot or a key reservation. The locks
    /// of a prepared transaction never expire.
    /// </summary>
    public ulong Deadline => Kind == PartKind.Transaction
        ? ulong.MaxValue : PreparedAt + Math.Min(Command.LifetimeUs, ulong.MaxValue - PreparedAt);

    /// <summary>A lower bound on the timestamp that the transaction's writes will have, in Unix seconds.</summary>
    public ulong Second { get; } = state.UnixSecond;

    /// <summary>
    /// The size that counts towards the group's limit on prepared parts. The formula must never change, because apply
    /// checks that limit.
    /// </summary>
    public long Bytes { get; } = FixedBytes + state.Command.CalculateSize() + BytesPerLock * locks.All.Count;

    /// <summary>
    /// The ids of the leases that the transaction's puts use. They stay in the lease table, even if they expire, while
    /// the transaction is prepared. Only the apply thread uses this set.
    /// </summary>
    public SortedSet<ulong>? PinnedLeases { get; set; }

    /// <summary>The bytes reserved for the part in the lease table. Only the apply thread uses it.</summary>
    public long ReservedLeaseBytes { get; set; }

    /// <summary>
    /// Whether the locks have been released. If the part was committed, its writes are visible by then.
    /// </summary>
    public bool IsReleased => _isReleased;

    /// <summary>
    /// Extracts, from the coordinator's answer, the command that commits or aborts the prepared part in its group.
    /// </summary>
    public static GroupCommand FinishFor(in CommandResult resolved) =>
        new() { FinishPart = FinishPart.Parser.ParseFrom(resolved.Response) };

    /// <summary>The command that asks the coordinator for the part's outcome.</summary>
    public GroupCommand Resolve(GroupId self) =>
        new() { ResolvePart = new ResolvePart { Attempt = Command.Attempt, Group = self.Value, Ticket = Ticket } };

    /// <summary>The command that releases the part without applying it.</summary>
    public GroupCommand Abort() => new() { FinishPart = new FinishPart { Attempt = Command.Attempt, Ticket = Ticket } };

    /// <summary>
    /// Whether this part's key locks prevent another transaction from being prepared. If this part is a reservation, it
    /// does not block the transaction that presents the reservation's token.
    /// </summary>
    public bool BlocksPrepare(KeyLocks wanted, ByteString takesOver) =>
        Locks.ConflictsWith(wanted) && !IsReservation(takesOver);

    /// <summary>
    /// Whether these key locks block a transaction that runs in a single log entry. If the locks belong to a key
    /// reservation, such a transaction may still read the reserved keys, but may not write them.
    /// </summary>
    public bool BlocksTransaction(KeyLocks wanted, ByteString takesOver) => BlocksPrepare(wanted, takesOver)
        && (Kind != PartKind.Reservation || wanted.Exclusive.Overlaps(Locks.All));

    /// <summary>Whether a commit could change a key in [start, end). An empty end is unbounded.</summary>
    public bool MayWrite(KeyspaceId keyspace, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) =>
        IsWriterIn(keyspace) && Locks.Exclusive.Overlaps(start, end);

    public bool IsWriterIn(KeyspaceId keyspace) => Kind == PartKind.Transaction && Locks.Keyspace == keyspace;

    public bool IsReservation(ByteString token) => Kind == PartKind.Reservation && Reservation.Equals(token);

    /// <summary>
    /// Invokes the callback once, when the part is released or its state machine is abandoned. The callback runs on the
    /// apply thread, or immediately if that has already happened.
    /// </summary>
    public void WhenClosed(Action callback)
    {
        lock (_gate)
        {
            if (!_isClosed)
            {
                _callbacks += callback;
                return;
            }
        }
        callback();
    }

    /// <summary>
    /// Called by <see cref="PreparedTransactionTable"/> when readers can see the state without this part.
    /// </summary>
    public void MarkReleased()
    {
        _isReleased = true;
        Close();
    }

    public void Close()
    {
        Action? callbacks;
        lock (_gate)
        {
            (callbacks, _callbacks, _isClosed) = (_callbacks, null, true);
        }
        callbacks?.Invoke();
    }

    public PartState Capture() => new()
    {
        Number = (ulong)Number, Command = Command, Ticket = Ticket, PreparedAtUs = PreparedAt, UnixSecond = Second,
        PinnedLeases = { PinnedLeases ?? [] }, ReservedLeaseBytes = (ulong)ReservedLeaseBytes,
    };
}
