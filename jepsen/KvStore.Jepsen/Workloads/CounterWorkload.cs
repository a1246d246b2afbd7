using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>Increments counters by one. A lost or duplicated increment is visible in the next response.</summary>
internal sealed class CounterWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(10);
    private readonly RotatingKeys _keys = new("counter", 4, TimeSpan.FromSeconds(15));

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var key = _keys.Pick(actor.Random);
        if (actor.Role == RecordingClientRole.Reader) await GetAsync(actor, key);
        else
            await actor.WriteAsync(key, CounterHistory.Increment, 1,
                async client => (await client.IncrementAsync(key)).Value);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_keys.Used, key => GetAsync(actor, key));

    private static Task<bool> GetAsync(RecordingClient actor, string key) =>
        actor.ReadAsync(key, CounterHistory.Get, async client =>
        await client.GetAsync(key) is { } found
            ? JsonValue.Create(long.Parse(found.ValueText, CultureInfo.InvariantCulture)) : null);
}
