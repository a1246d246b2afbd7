namespace KvStore.Client.Internal.Transactions;

/// <summary>How much of an entry the body of a transaction can see.</summary>
internal enum ReadScope
{
    /// <summary>Only the value, which may therefore come from an earlier member of the same commit.</summary>
    Value,

    /// <summary>Also the revisions and the version, which exist only after the commit.</summary>
    Entry,
}
