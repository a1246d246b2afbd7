using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

namespace KvStore.Client.Recipes;

/// <summary>The registration of a service instance, which lasts until it is disposed. Thread-safe.</summary>
public sealed class KvServiceRegistration : IAsyncDisposable
{
    private readonly IKvClient _client;
    private readonly RecipeEnvironment _environment;
    private readonly string _key;
    private readonly TimeSpan _timeToLive;
    private readonly CallSerializer _gate = new();
    private readonly CancellationTokenSource _stop = new();
    /// <summary>The health that was last set, which the next write publishes.</summary>
    private volatile KvServiceHealth _health;
    /// <summary>The key's lease. A lost lease is replaced while <see cref="_gate"/> is held.</summary>
    private KvLease? _lease;
    private Task _keeping = Task.CompletedTask;
    private int _disposed;

    internal KvServiceRegistration(IKvClient client, string key, string instance, string address, TimeSpan timeToLive)
    {
        (_client, _environment) = (client, new RecipeEnvironment(client));
        (_key, Instance, Address, _timeToLive) = (key, instance, address, timeToLive);
    }

    /// <summary>The instance's name.</summary>
    public string Instance { get; }

    /// <summary>The address that the registry lists for the instance.</summary>
    public string Address { get; }

    /// <summary>Publishes the instance's health.</summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The health is published when the
    /// instance registers again, or by the next call.</exception>
    /// <exception cref="KvInvalidArgumentException">The health is <see cref="KvServiceHealth.Unknown"/>.</exception>
    public async Task SetHealthAsync(KvServiceHealth health, CancellationToken cancellationToken = default)
    {
        _ = KvServiceInstance.ValueOf(health, Address);
        _health = health;
        await _gate.RunAsync(() =>
        {
            ObjectDisposedException.ThrowIf(_disposed != 0, this);
            return PublishAsync(cancellationToken);
        }, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes the registration immediately.</summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The instance stays listed until
    /// its lease expires.</exception>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0) return;
        await _stop.CancelAsync().ConfigureAwait(false);
        await _keeping.ConfigureAwait(false);
        await _gate.CloseAsync(() => _lease?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
    }

    internal async Task StartAsync(KvServiceHealth health, CancellationToken cancellationToken)
    {
        _health = health;
        try
        {
            await PublishAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            if (_lease is not null) await _environment.GiveUpLeaseAsync(_lease, _key).ConfigureAwait(false);
            throw;
        }
        using (ExecutionContext.SuppressFlow()) _keeping = Task.Run(KeepAsync, CancellationToken.None);
    }

    /// <summary>Registers again whenever the lease is lost.</summary>
    private async Task KeepAsync()
    {
        var failures = 0;
        while (!_stop.IsCancellationRequested && !_environment.IsClosed)
        {
            // Wait for the loss of the lease only if the last registration succeeded. After a failure, the new lease
            // may be alive while the key is still missing, so the registration must be repeated regardless.
            if (failures == 0)
            {
                using var either =
                    CancellationTokenSource.CreateLinkedTokenSource(_stop.Token, Volatile.Read(ref _lease)!.Lost);
                await Task.Delay(Timeout.InfiniteTimeSpan, _environment.Time, either.Token).ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing);
            }
            try
            {
                await _gate.RunAsync(() => PublishAsync(_stop.Token), _stop.Token).ConfigureAwait(false);
                failures = 0;
            }
            catch (OperationCanceledException) when (_stop.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e) when (e is KvException or ObjectDisposedException)
            {
                Log.RecipeRetry(_environment.Log, _key, e.Message);
                await Task.Delay(_environment.PauseAfter(e, failures++), _environment.Time, _stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Writes the key with a live lease. A lost lease is revoked only after the put has detached the key from it, so
    /// that the instance stays listed if the cluster still has that lease.
    /// </summary>
    private async Task PublishAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var previous = _lease;
            if (previous is null || previous.Lost.IsCancellationRequested)
            {
                var near = new KvLeaseOptions { NearKey = _key };
                Volatile.Write(ref _lease,
                    await _client.Leases.GrantAsync(_timeToLive, near, cancellationToken).ConfigureAwait(false));
            }

            try
            {
                await _client.PutAsync(_key, KvServiceInstance.ValueOf(_health, Address),
                    new KvWriteOptions { Lease = _lease!.Id }, cancellationToken).ConfigureAwait(false);
                return;
            }
            catch (KvLeaseNotFoundException)
            {
                _lease!.End();
            }
            finally
            {
                if (previous is not null && previous != _lease)
                    await _environment.GiveUpLeaseAsync(previous, _key).ConfigureAwait(false);
            }
        }
    }
}
