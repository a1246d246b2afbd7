namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>The outcome of a transaction attempt that waited in the queue of a contended key.</summary>
internal enum TurnOutcome
{
    /// <summary>The attempt's reads were valid, and its writes have been applied.</summary>
    Committed,

    /// <summary>Nothing has been applied, and the body must run again.</summary>
    Conflicted,

    /// <summary>The attempt is not part of any commit, and must commit by itself.</summary>
    Dismissed,
}
