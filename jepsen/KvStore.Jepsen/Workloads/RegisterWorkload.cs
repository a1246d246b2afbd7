using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs gets, puts and deletes on registers. Every written value is unique. A third of the clients only read, so that
/// they can expose a deposed leader that serves stale values. A client that writes would leave such a node as soon as a
/// write failed.
/// </summary>
internal sealed class RegisterWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(10);
    private readonly RotatingKeys _keys = new("register", 4, TimeSpan.FromSeconds(10));
    private int _values;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var key = _keys.Pick(actor.Random);
        var dice = actor.Role == RecordingClientRole.Reader ? 0 : actor.Random.Next(100);
        if (dice < 40) await RegisterOperations.GetAsync(actor, key);
        else if (dice < 95)
            await RegisterOperations.PutAsync(actor, key, $"v{Interlocked.Increment(ref _values)}");
        else await RegisterOperations.DeleteAsync(actor, key);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_keys.Used, key => RegisterOperations.GetAsync(actor, key));
}
