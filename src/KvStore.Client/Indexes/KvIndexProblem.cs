namespace KvStore.Client.Indexes;

/// <summary>A difference between an index and a record, or a record that the index cannot hold.</summary>
/// <param name="Kind">The kind of the problem.</param>
/// <param name="Key">The key of the record.</param>
/// <param name="OtherKey">For a duplicate, the key of the record with the same values, and otherwise empty.</param>
/// <param name="Message">A description that names the keys and the values.</param>
/// <param name="IsRepaired">Whether the call has repaired the problem.</param>
public sealed record KvIndexProblem(KvIndexProblemKind Kind, KvBytes Key, KvBytes OtherKey, string Message,
    bool IsRepaired);
