namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// The leader's permission for this client to update a contended key next. When the client commits or disposes this
/// object, the leader gives the permission to the next waiting client.
/// </summary>
/// <remarks>
/// A client commits without a turn if the leader refuses the call or sends no heartbeat for 2 s, and after eight
/// uncontended turns.
/// </remarks>
/// <param name="Key">The key, which the commit's first condition must name.</param>
/// <param name="Call">The streaming call through which the leader granted the permission.</param>
internal sealed record LeaderTurn(KvBytes Key, ulong Id, bool IsContended, IDisposable Call) : IDisposable
{
    public void Dispose() => Call.Dispose();
}
