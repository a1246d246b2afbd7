using System.Collections.Concurrent;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs compare-and-swaps on registers. Each swap expects the last value that any client saw, so some swaps succeed and
/// some fail. Every written value is unique.
/// </summary>
internal sealed class CasWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(10);
    private readonly RotatingKeys _keys = new("cas", 4, TimeSpan.FromSeconds(10));
    // The last value that any client has seen for each key. It may be outdated.
    private readonly ConcurrentDictionary<string, string> _guesses = new();
    private int _values;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var key = _keys.Pick(actor.Random);
        var dice = actor.Role == RecordingClientRole.Reader ? 0 : actor.Random.Next(100);
        if (dice < 30) await RegisterOperations.GetAsync(actor, key);
        else if (dice < 90) await SwapAsync(actor, key);
        else await PutAsync(actor, key);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_keys.Used, key => RegisterOperations.GetAsync(actor, key));

    private string NewValue() => $"v{Interlocked.Increment(ref _values)}";

    private Task<bool> SwapAsync(RecordingClient actor, string key)
    {
        var value = NewValue();
        return RegisterOperations.SwapAsync(actor, key, _guesses.GetValueOrDefault(key), value, answer =>
        {
            if (answer.Swapped) _guesses[key] = value;
            else if (answer.Current is { } found) _guesses[key] = found.ValueText;
            else _guesses.TryRemove(key, out _);
        });
    }

    private async Task PutAsync(RecordingClient actor, string key)
    {
        var value = NewValue();
        if (await RegisterOperations.PutAsync(actor, key, value)) _guesses[key] = value;
    }
}
