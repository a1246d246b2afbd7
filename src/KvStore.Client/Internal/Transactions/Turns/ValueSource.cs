namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Specifies whether transactions that wait for a <see cref="LeaderTurn"/> may read values from other clients'
/// unfinished commits.
/// </summary>
internal enum ValueSource
{
    /// <summary>
    /// Only committed values are read. The leader lets this client proceed once the commits of all earlier clients have
    /// succeeded or failed.
    /// </summary>
    Stored,

    /// <summary>
    /// The leader may let this client proceed while the commits of earlier clients are still in progress. It then
    /// supplies the values that those commits will store if they succeed.
    /// </summary>
    StoredOrPending,
}
