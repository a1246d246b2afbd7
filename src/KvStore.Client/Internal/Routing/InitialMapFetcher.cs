namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Asks for a client's first cluster map with as few connections as possible, because each costs a TLS handshake on
/// both sides. It dials one endpoint, and the others only if that one fails or is slow.
/// </summary>
/// <param name="timeout">The client's connect timeout. Each waiting period is a quarter of this time.</param>
/// <param name="turns">Limits how many clients dial at once.</param>
internal sealed class InitialMapFetcher(TimeSpan timeout, DialLimiter turns)
{
    private static readonly TimeSpan TimeLimitMax = TimeSpan.FromMilliseconds(500);

    /// <returns>The requests that were started. The result of a request is null if it returned a map.</returns>
    public async Task<List<Task<Failure?>>> AskAsync(string[] addresses, Func<string, Task<Failure?>> ask)
    {
        if (addresses is [var only]) return [ask(only)];
        var waitMax = timeout / 4;
        var hasTurn = await turns.TryTakeAsync(() => Ambient.Delay(waitMax)).ConfigureAwait(false);
        List<Task<Failure?>> requests = [];
        try
        {
            var first = ask(addresses[0]);
            requests.Add(first);
            var timeLimit = Ambient.Delay(Backoff.WithJitter(waitMax < TimeLimitMax ? waitMax : TimeLimitMax));
            if (await Task.WhenAny(first, timeLimit).ConfigureAwait(false) != first
                || await first.ConfigureAwait(false) is not null)
                requests.AddRange(addresses[1..].Select(ask));
            return requests;
        }
        finally
        {
            if (hasTurn) _ = ReleaseTurnAfterAnyAsync([.. requests]);
        }
    }

    /// <summary>
    /// Releases this client's slot in the <see cref="DialLimiter"/> when any request completes. Releasing it earlier,
    /// when the client starts to dial its other endpoints, would let TLS handshakes pile up in a busy process. The
    /// first endpoint would then seem slow to later clients, and they would dial all endpoints too.
    /// </summary>
    private async Task ReleaseTurnAfterAnyAsync(Task<Failure?>[] requests)
    {
        var first = requests.Length > 0 ? await Task.WhenAny(requests).ConfigureAwait(false) : null;
        turns.Release(hasConnected: first is { IsCompletedSuccessfully: true, Result: null });
    }
}
