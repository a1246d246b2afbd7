namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Asks for a client's first cluster map with as few connections as possible, because each costs a TLS handshake on
/// both sides. It dials one endpoint, and the others only if that one fails or is slow.
/// </summary>
/// <param name="timeout">The time that the client has for connecting. Each wait takes at most a quarter of it.</param>
internal sealed class FirstContact(TimeSpan timeout)
{
    private const int DialsAtOnceMax = 16;

    private static readonly TimeSpan PatienceMax = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Shared by all clients of the process. If hundreds of them dialled at once, every endpoint would seem slow.
    /// </summary>
    private static readonly SemaphoreSlim Dials = new(DialsAtOnceMax);

    /// <returns>The requests that were started. The result of each is null if it has brought a map.</returns>
    public async Task<List<Task<Failure?>>> AskAsync(string[] addresses, Func<string, Task<Failure?>> ask)
    {
        if (addresses is [var only]) return [ask(only)];
        var waitMax = timeout / 4;
        var hasTurn = await Dials.WaitAsync(waitMax).ConfigureAwait(false);
        try
        {
            var first = ask(addresses[0]);
            var patience = Task.Delay(Backoff.WithJitter(waitMax < PatienceMax ? waitMax : PatienceMax));
            return await Task.WhenAny(first, patience).ConfigureAwait(false) == first
                && await first.ConfigureAwait(false) is null ? [first] : [first, .. addresses[1..].Select(ask)];
        }
        finally
        {
            if (hasTurn) Dials.Release();
        }
    }
}
