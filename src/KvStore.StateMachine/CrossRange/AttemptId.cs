using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.CrossRange;

/// <summary>Identifies one attempt to run a transaction across groups.</summary>
/// <param name="Coordinator">The group whose log decides the outcome.</param>
/// <param name="Term">The term in which the coordinator's leader began the attempt.</param>
/// <param name="Counter">A number that the leader increments for each attempt.</param>
internal readonly record struct AttemptId(GroupId Coordinator, ulong Term, ulong Counter) : IComparable<AttemptId>
{
    /// <summary>In the id of a part, the index whose entries the part has, or none for a part with records.</summary>
    public KeyspaceId Index { get; init; }

    /// <summary>The id of the attempt to which a part belongs.</summary>
    public AttemptId Whole => this with { Index = KeyspaceId.None };

    public static AttemptId From(AttemptRecord? record) => record is null ? default
        : new(new GroupId(record.Coordinator), record.Term, record.Counter) { Index = new KeyspaceId(record.IndexId) };

    public AttemptRecord ToRecord() =>
        new() { Coordinator = Coordinator.Value, Term = Term, Counter = Counter, IndexId = Index.Value };

    public int CompareTo(AttemptId other) => (Coordinator.Value, Term, Counter, Index.Value)
        .CompareTo((other.Coordinator.Value, other.Term, other.Counter, other.Index.Value));

    public override string ToString() => FormattableString.Invariant($"{Coordinator}.{Term}.{Counter}");
}
