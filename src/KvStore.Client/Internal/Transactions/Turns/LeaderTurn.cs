using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// The leader's permission for this client to update a contended key next. When the client commits or disposes this
/// object, the leader gives the permission to the next waiting client.
/// </summary>
/// <param name="key">The key, which the commit's first condition must name.</param>
/// <param name="grant">The leader's response.</param>
/// <param name="call">The streaming call through which the leader granted the permission.</param>
internal sealed class LeaderTurn(KvBytes key, TakeTurnResponse grant, IDisposable call) : IDisposable
{
    public KvBytes Key => key;

    public ulong Id => grant.Turn;

    public bool IsContended => grant.Contended;

    /// <summary>
    /// Finds the value of a key that an earlier client's commit, which is still in progress, will store if it succeeds.
    /// </summary>
    /// <returns>An entry without metadata, or null if no commit in progress writes the key.</returns>
    public KvEntry? FindPending(KvBytes wanted) =>
        grant.Pending.FirstOrDefault(each => each.Key.Span.SequenceEqual(wanted.Span)) is { } pending
            ? KvEntry.From(pending) : null;

    public void Dispose() => call.Dispose();
}
