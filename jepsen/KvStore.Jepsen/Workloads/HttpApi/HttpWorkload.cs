using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.HttpApi;

/// <summary>
/// Increments counters through the HTTP API with idempotency keys. Clients retry through other nodes, and also repeat
/// requests that have already succeeded. Such a repetition must return the first result, even if the counter's range
/// has been split, moved or merged since.
/// </summary>
internal sealed class HttpWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(20), AttemptTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5), StartTimeout = TimeSpan.FromSeconds(60);

    /// <summary>One counter per letter, so that every range that the nemesis <c>move</c> creates has one.</summary>
    private static readonly string[] Counters = [.. Enumerable.Range('a', 26).Select(letter => $"{(char)letter}/http")];

    private static readonly HttpClient Http =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = AttemptTimeout };

    private readonly ConcurrentDictionary<RecordingClient, HttpCounterClient> _clients = new();
    private IReadOnlyList<string> _endpoints = [];
    private FollowerRouting? _routing;

    /// <summary>Waits until every node accepts idempotency keys.</summary>
    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        (_endpoints, _routing) = (site.Endpoints, site.Routing);
        foreach (var endpoint in _endpoints)
            await new HttpCounterClient(Http, [endpoint], StartTimeout).IncrementAsync(new("start", "start", null));
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var (recent, counter) = (ClientOf(actor).Recent, Counters[actor.Random.Next(Counters.Length)]);
        var slot = actor.Random.Next(recent.Length);
        if (actor.Role == RecordingClientRole.Reader) await GetAsync(actor, counter);
        else if (recent[slot] is { Result: not null } earlier && actor.Random.Next(2) == 0)
            await RepeatAsync(actor, earlier);
        else
        {
            // Half of the slots reuse their key with the next sequence number. The others use each key once.
            var increment = recent[slot] = recent[slot] is { Sequence: { } sequence } last
                ? new(counter, last.IdempotencyKey, sequence + 1)
                : new KeyedIncrement(counter, Guid.NewGuid().ToString(), slot % 2 == 0 ? 1 : null);
            await actor.WriteAsync(counter, CounterHistory.Increment, 1,
                async _ => increment.Result = await ClientOf(actor).IncrementAsync(increment));
        }
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        foreach (var increment in _clients.Values.SelectMany(client => client.Recent))
            if (increment?.Result is not null && !await FinalReads.RepeatAsync(() => RepeatAsync(actor, increment)))
                return false;
        return await FinalReads.AllAsync(Counters, counter => GetAsync(actor, counter));
    }

    private HttpCounterClient ClientOf(RecordingClient actor) =>
        _clients.GetOrAdd(actor, _ => new HttpCounterClient(Http, _endpoints, CallTimeout) { Routing = _routing });

    private Task<bool> GetAsync(RecordingClient actor, string counter) =>
        actor.ReadAsync(counter, CounterHistory.Get, async _ => await ClientOf(actor).GetAsync(counter));

    /// <summary>The repetition is recorded as a read, because it must have no effect.</summary>
    private Task<bool> RepeatAsync(RecordingClient actor, KeyedIncrement increment) =>
        actor.ReadAsync(increment.Counter, CounterHistory.Repeat, JsonValue.Create(increment.Result!.Value),
            async _ => await ClientOf(actor).IncrementAsync(increment));
}
