namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Asks for a client's first cluster map with as few connections as possible, because each costs a TLS handshake on
/// both sides. It dials one endpoint after another until one answers, and all the rest if that takes too long.
/// </summary>
/// <param name="timeout">The client's connect timeout. Each waiting period is a quarter of this time.</param>
/// <param name="turns">Limits how many clients dial at once.</param>
internal sealed class InitialMapFetcher(TimeSpan timeout, DialLimiter turns)
{
    /// <summary>
    /// The longest time that an unresponsive endpoint can delay a client. It must be well above the 0.5 s of CPU time
    /// that a new process needs for its first connection, because more handshakes only slow a busy machine further.
    /// </summary>
    private static readonly TimeSpan HeadStartMax = TimeSpan.FromSeconds(1.5);

    /// <summary>The timeout of a call, which may have to wait for the map. It can shorten the head start.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.MaxValue;

    /// <summary>Measures the head start. Tests replace it with virtual time.</summary>
    public TimeProvider Timers { get; init; } = Ambient.Time;

    /// <returns>The requests that were started. The result of a request is null if it returned a map.</returns>
    public async Task<List<Task<Failure?>>> AskAsync(string[] addresses, Func<string, Task<Failure?>> ask)
    {
        if (addresses is [var only]) return [ask(only)];
        var waitMax = timeout / 4;
        var hasTurn = await turns.TryTakeAsync(() => Ambient.Delay(waitMax)).ConfigureAwait(false);
        List<Task<Failure?>> requests = [];
        try
        {
            requests.Add(ask(addresses[0]));
            var headStart = Task.Delay(HeadStart(), Timers);
            while (requests.Count < addresses.Length)
            {
                var last = requests[^1];
                if (await Task.WhenAny(last, headStart).ConfigureAwait(false) != last)
                    requests.AddRange(addresses[requests.Count..].Select(ask));
                else if (await last.ConfigureAwait(false) is null) break;
                else requests.Add(ask(addresses[requests.Count]));
            }
            return requests;
        }
        finally
        {
            if (hasTurn) _ = ReleaseTurnAfterAnyAsync([.. requests]);
        }
    }

    /// <summary>Returns a quarter of the shorter timeout, randomly shortened by up to a quarter.</summary>
    private TimeSpan HeadStart()
    {
        var quarter = Math.Min(timeout.Ticks, CallTimeout.Ticks) / 4;
        var half = TimeSpan.FromTicks(Math.Min(quarter, HeadStartMax.Ticks) / 2);
        return half + Backoff.WithJitter(half);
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
