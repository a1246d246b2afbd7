namespace KvStore.Client.Internal.Transactions;

/// <summary>How much of an entry the body of a transaction can see.</summary>
internal enum ReadScope
{
    /// <summary>
    /// The transaction's body sees only the value, and no revision. The value may therefore come from an uncommitted
    /// write of an earlier transaction that is committed in the same batch.
    /// </summary>
    Value,

    /// <summary>
    /// The body also sees the revisions and the version, which exist only after a write has been committed.
    /// </summary>
    Entry,
}
