using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;

namespace KvStore.StateMachine.Commands;

/// <summary>
/// Commands that have passed validation and may be proposed. Only <see cref="CommandValidator"/> creates them from
/// a caller's bytes.
/// </summary>
public readonly record struct ValidatedCommands
{
    internal ValidatedCommands(ReadOnlyMemory<byte> bytes, RangeRoute route, SessionId session, int count) =>
        (Bytes, Route, Session, Count) = (bytes, route, session, count);

    /// <summary>A serialized <c>kvstore.statemachine.RangeCommands</c>. The buffer must not be modified.</summary>
    public ReadOnlyMemory<byte> Bytes { get; internal init; }
    public RangeRoute Route { get; }
    /// <summary>The client session, or none if the commands do not belong to one.</summary>
    public SessionId Session { get; }
    /// <summary>The number of commands, which is at least 1.</summary>
    public int Count { get; }
    /// <summary>The distinct fences of all commands, or null if there are none.</summary>
    public IReadOnlyList<WriteFence>? Fences { get; internal init; }
    /// <summary>The distinct leases of all puts, in order of id, or null if there are none.</summary>
    public IReadOnlyList<LeaseId>? Leases { get; internal init; }
    /// <summary>
    /// Whether the batch has only puts, loads and deletes. Such commands neither compare nor return a stored value, so
    /// apply does not have to wait for a value to be read.
    /// </summary>
    public bool HasOnlyBlindWrites { get; internal init; }
    /// <summary>Whether any command may store a value. If not, the commands only read and delete.</summary>
    public bool StoresValues { get; internal init; }
    /// <summary>Whether any transaction may delete an interval.</summary>
    public bool DeletesIntervals { get; internal init; }
    /// <summary>Whether any transaction sets `across_ranges`.</summary>
    public bool AcrossRanges { get; internal init; }
    /// <summary>Whether any transaction has a condition on an index, or builds or repairs one.</summary>
    public bool UsesIndexes { get; internal init; }

    /// <summary>Whether any transaction sets `turn`, the leader's permission to update a contended key next.</summary>
    public bool UsesTurn { get; internal init; }

    /// <summary>The first command as the validator has parsed it, if it is a small transaction.</summary>
    internal Transaction? ParsedTransaction { private get; init; }

    internal CommandView First
    {
        get
        {
            var commands = RangeCommandsView.CommandBytesOf(Bytes.Span);
            commands.MoveNext();
            return CommandView.Read(commands.Current);
        }
    }

    /// <summary>Returns the first command, which must be a transaction. The result is shared.</summary>
    internal Transaction ReadTransaction() => ParsedTransaction ?? Transaction.Parser.ParseFrom(First.Transaction);
}
