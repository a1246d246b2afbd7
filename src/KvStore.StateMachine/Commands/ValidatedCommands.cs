using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;

namespace KvStore.StateMachine.Commands;

/// <summary>Commands that may be proposed: <see cref="CommandValidator"/> alone makes them.</summary>
public readonly record struct ValidatedCommands
{
    internal ValidatedCommands(ReadOnlyMemory<byte> bytes, RangeRoute route, SessionId session, int count) =>
        (Bytes, Route, Session, Count) = (bytes, route, session, count);

    /// <summary>A serialized <c>kvstore.statemachine.RangeCommands</c>, which nobody writes to any more.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }
    public RangeRoute Route { get; }
    /// <summary>None for commands outside a client session.</summary>
    public SessionId Session { get; }
    /// <summary>How many commands it holds, never 0.</summary>
    public int Count { get; }
    /// <summary>The fences of all commands, each once; null without any.</summary>
    public IReadOnlyList<WriteFence>? Fences { get; internal init; }
    /// <summary>The leases that puts name, each once and in order; null without any.</summary>
    public IReadOnlyList<LeaseId>? Leases { get; internal init; }
    /// <summary>
    /// Puts, loads and deletes alone: no command compares or answers a value, for which apply might have to wait.
    /// </summary>
    public bool OnlyStore { get; internal init; }
    /// <summary>Whether any command may store a value. The others only read and delete.</summary>
    public bool StoresValues { get; internal init; }
    /// <summary>Whether any transaction may delete an interval.</summary>
    public bool DeletesIntervals { get; internal init; }
    /// <summary>Some put says which version its key has afterwards.</summary>
    public bool GivesVersions { get; internal init; }
    /// <summary>Whether any write sets or keeps a TTL.</summary>
    public bool UsesTtl { get; internal init; }
    /// <summary>Whether any transaction sets `across_ranges`.</summary>
    public bool AcrossRanges { get; internal init; }
    /// <summary>Whether any transaction uses `across_ranges` or `unchanged_since`.</summary>
    public bool UsesCrossRangeFeatures { get; internal init; }
    /// <summary>Whether any get of a transaction has a revision, a total count, a sort order or a filter.</summary>
    public bool UsesSelectedGets { get; internal init; }
    /// <summary>Whether any put of a transaction has `increment`.</summary>
    public bool UsesIncrementingPuts { get; internal init; }
    /// <summary>Whether any command is a load.</summary>
    public bool UsesLoad { get; internal init; }
    /// <summary>Whether any transaction has `turn`.</summary>
    public bool UsesTurn { get; internal init; }
}
