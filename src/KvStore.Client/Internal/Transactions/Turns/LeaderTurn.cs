using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// A turn on a hot key that the key's leader has granted to this client. Committing or disposing passes the turn to the
/// next client.
/// </summary>
/// <param name="key">The key, which the commit's first condition must name.</param>
/// <param name="grant">The leader's response.</param>
/// <param name="call">The call that holds the turn.</param>
internal sealed class LeaderTurn(KvBytes key, TakeTurnResponse grant, IDisposable call) : IDisposable
{
    public KvBytes Key => key;

    public ulong Id => grant.Turn;

    public bool IsContended => grant.Contended;

    /// <summary>Finds the value that an earlier turn's commit will store if it succeeds.</summary>
    /// <returns>An entry without metadata, or null if no commit in progress writes the key.</returns>
    public KvEntry? FindPending(KvBytes wanted) =>
        grant.Pending.FirstOrDefault(each => each.Key.Span.SequenceEqual(wanted.Span)) is { } pending
            ? KvEntry.From(pending) : null;

    public void Dispose() => call.Dispose();
}
