namespace KvStore.Client.Internal.Transactions;

/// <summary>How much of an entry the body of a transaction can see.</summary>
internal enum ReadScope
{
    /// <summary>
    /// The body sees only the value, which may therefore come from an earlier transaction in the same shared commit.
    /// </summary>
    Value,

    /// <summary>
    /// The body also sees the revisions and the version, which exist only after a write has been committed.
    /// </summary>
    Entry,
}
