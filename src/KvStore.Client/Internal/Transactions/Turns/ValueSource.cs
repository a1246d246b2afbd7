namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>The values that the bodies of a commit may read when its <see cref="LeaderTurn"/> starts.</summary>
internal enum ValueSource
{
    /// <summary>The turn starts when the commits of all earlier turns have been decided.</summary>
    Stored,

    /// <summary>The turn may start earlier, with the values that those commits will store if they succeed.</summary>
    StoredOrPending,
}
