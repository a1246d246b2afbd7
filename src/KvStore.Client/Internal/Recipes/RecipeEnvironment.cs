using KvStore.Client.Leases;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// The clock, the logger and the retry delays of a recipe. They are those of the client if it is a
/// <see cref="KvClient"/>, and otherwise the defaults, so that recipes without locks also run on a fake.
/// </summary>
internal sealed class RecipeEnvironment(IKvClient client)
{
    private static readonly KvClientOptions Defaults = new();
    private static readonly Backoff DefaultBackoff = new(Defaults.BackoffMin, Defaults.BackoffMax, Ambient.Time);
    private static readonly Backoff RefusalBackoff =
        new(Defaults.BackoffMin, TimeSpan.FromSeconds(5), Ambient.Time);

    private readonly KvClient? _client = client as KvClient;

    public TimeProvider Time => _client?.Options.TimeProvider ?? Ambient.Time;

    public ILogger Log => _client?.Dispatcher.Log ?? (ILogger)NullLogger.Instance;

    /// <summary>Whether the client is known to be disposed.</summary>
    public bool IsClosed => _client?.IsDisposed ?? false;

    /// <summary>The delay before a retry, with jitter. Attempts count from 0.</summary>
    public TimeSpan Pause(int attempt) => _client?.Dispatcher.Pause(attempt) ?? DefaultBackoff.After(attempt);

    /// <summary>
    /// The delay before a background task retries. A non-transient error, such as an exceeded quota or a missing
    /// permission, would recur on every retry until an operator acts, so its delay grows to several seconds.
    /// </summary>
    public TimeSpan PauseAfter(Exception error, int attempt) =>
        error is KvException { IsTransient: true } ? Pause(attempt) : RefusalBackoff.After(attempt);

    public void ReportUnschedulableJob(string key, string reason) => Internal.Log.JobNotSchedulable(
        _client?.Options.SchedulerLog ?? Log, _client?.Options.DefaultKeyspace, key, reason);

    /// <summary>Revokes a lease, or leaves it to expire if the cluster is unreachable.</summary>
    public Task GiveUpLeaseAsync(KvLease lease, string name) =>
        GiveUpLeaseAsync(() => lease.DisposeAsync().AsTask(), name);

    /// <inheritdoc cref="GiveUpLeaseAsync(KvLease, string)"/>
    public async Task GiveUpLeaseAsync(Func<Task> revoke, string name)
    {
        try
        {
            await revoke().ConfigureAwait(false);
        }
        catch (KvException e)
        {
            Internal.Log.LeaseLeft(Log, name, e.Message);
        }
    }
}
