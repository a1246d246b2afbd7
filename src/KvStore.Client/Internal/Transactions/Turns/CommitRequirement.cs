namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// The condition under which a transaction attempt can be committed in one batch with other attempts (a
/// <see cref="SharedCommit"/>).
/// </summary>
internal enum CommitRequirement
{
    /// <summary>The attempt only increments the key without reading it, so it can join any commit.</summary>
    Nothing,

    /// <summary>
    /// The attempt reads the key's value. No earlier attempt in the batch may have incremented the key without reading
    /// it, because the resulting value is unknown until the commit.
    /// </summary>
    Value,

    /// <summary>
    /// The attempt reads the key's revisions. No earlier attempt in the batch may have written the key, because that
    /// write has no revision until the commit.
    /// </summary>
    Entry,

    /// <summary>The attempt must be the first one in its batch.</summary>
    FirstPlace,

    /// <summary>The attempt must be committed alone.</summary>
    OwnCommit,
}
