namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>A condition of a one-shot transaction.</summary>
/// <param name="Number">The operand. A revision is 0, or one that a finished get has returned for the key.</param>
/// <param name="Value">The operand of <see cref="ConditionTarget.Value"/>.</param>
internal sealed record Condition(KeySpan Keys, ConditionTarget Target, Relation Relation, ulong Number,
    string? Value = null);

internal enum ConditionTarget
{
    Exists,
    Missing,
    Value,
    Integer,
    Version,
    CreateRevision,
    ModRevision,
    Lease,
    UnchangedSince,
}

internal enum Relation
{
    Equal,
    NotEqual,
    Less,
    Greater,
    AtMost,
    AtLeast,
}
