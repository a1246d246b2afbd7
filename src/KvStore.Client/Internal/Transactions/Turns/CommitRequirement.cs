namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>An attempt's requirement for the shared commit that it joins.</summary>
internal enum CommitRequirement
{
    /// <summary>The attempt only increments the key without reading it, so it can join any commit.</summary>
    Nothing,

    /// <summary>The attempt reads the key's value, so the commit must not hold a blind increment of the key.</summary>
    Value,

    /// <summary>The attempt reads the key's revisions, so the commit must not have written the key.</summary>
    Entry,

    /// <summary>The attempt must be the commit's first member.</summary>
    FirstPlace,

    /// <summary>The attempt must be the commit's only member.</summary>
    OwnCommit,
}
