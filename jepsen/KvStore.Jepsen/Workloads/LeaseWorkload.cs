using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using KvStore.Client;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Clients grant a lease, attach one key, renew the lease and read the key. The key is usually in a different group
/// than the lease. Some leases are revoked, and the others are left to expire.
/// </summary>
internal sealed class LeaseWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(60);
    private static readonly TimeSpan TimeToLiveMin = TimeSpan.FromSeconds(1.5);
    private static readonly TimeSpan TimeToLiveMax = TimeSpan.FromSeconds(6);
    /// <summary>The time that a healthy cluster may take to delete the key of an expired lease.</summary>
    private static readonly TimeSpan EndMax = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LateEndMax = TimeSpan.FromSeconds(60);
    private static readonly string[] Prefixes = ["a", "h", "p", "u"];

    private readonly ConcurrentDictionary<RecordingClient, HeldLeaseState> _held = new();
    private readonly ConcurrentDictionary<string, bool> _keys = new();
    private int _numbers;
    /// <summary>The client of a cluster that the runner cannot heal, or null.</summary>
    private KvClient? _unhealed;

    private sealed record HeldLeaseState(KvLeaseId Lease, string Key)
    {
        public bool HasKey { get; set; }
        public int StepsLeft { get; set; }
    }

    public Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _unhealed = site.Started is null ? site.Client.Current : null;
        return Task.CompletedTask;
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (!_held.TryGetValue(actor, out var held)) await GrantAsync(actor);
        else if (!await GoOnAsync(actor, held)) _held.TryRemove(actor, out _);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        // Wait for the longest TTL, because another client may have just renewed its lease.
        await Task.Delay(TimeToLiveMax + EndMax);
        if (_unhealed is not null) await WaitForLateExpiryAsync(_unhealed);
        return await FinalReads.AllAsync(_keys.Keys.Order(StringComparer.Ordinal),
            key => ReadAsync(actor, key, LeaseHistory.FinalRead));
    }

    /// <summary>
    /// A lease expires late while one of its groups has no leader. In a cluster that may still have faults, a remaining
    /// key is therefore no violation, and leaves the run undecided.
    /// </summary>
    private static async Task WaitForLateExpiryAsync(KvClient client)
    {
        var started = Stopwatch.GetTimestamp();
        foreach (var prefix in Prefixes)
        {
            while (!await IsEmptyAsync(KvRange.Prefix($"{prefix}/lease/")))
            {
                if (Stopwatch.GetElapsedTime(started) > LateEndMax)
                    throw new TimeoutException("the keys of the last leases were not seen to expire");
                await Task.Delay(TimeSpan.FromSeconds(1));
            }
        }

        async Task<bool> IsEmptyAsync(KvRange keys)
        {
            try
            {
                return await client.CountAsync(keys) == 0;
            }
            catch (KvException e) when (e.IsTransient || e is KvTimeoutException)
            {
                return false;
            }
        }
    }

    private async Task GrantAsync(RecordingClient actor)
    {
        var timeToLive =
            (TimeToLiveMin + ((TimeToLiveMax - TimeToLiveMin) * actor.Random.NextDouble())).TotalMilliseconds;
        var key =
            string.Create(CultureInfo.InvariantCulture,
                $"{Prefixes[actor.Random.Next(Prefixes.Length)]}/lease/{Interlocked.Increment(ref _numbers)}");
        await actor.WriteAsync(key, LeaseHistory.Grant, (int)timeToLive, async client =>
        {
            var lease =
                await client.Leases.GrantUnattendedAsync(TimeSpan.FromMilliseconds((int)timeToLive));
            _keys[key] = true;
            _held[actor] = new HeldLeaseState(lease, key) { StepsLeft = actor.Random.Next(40) };
            return lease.ToString();
        });
    }

    /// <returns>Whether the client keeps using the lease.</returns>
    private static async Task<bool> GoOnAsync(RecordingClient actor, HeldLeaseState held)
    {
        if (held.StepsLeft-- == 0)
        {
            if (actor.Random.Next(3) == 0) await RevokeAsync(actor, held);
            return false;
        }

        if (!held.HasKey)
        {
            held.HasKey =
                await actor.WriteAsync(held.Key, LeaseHistory.Put, null, async client => await FoundAsync(async () =>
                await client.PutAsync(held.Key, "held", new KvWriteOptions { Lease = held.Lease })));
        }
        else if (actor.Random.Next(3) == 0)
        {
            await actor.WriteAsync(held.Key, LeaseHistory.Renew, null,
                async client => await FoundAsync(() => client.Leases.KeepAliveAsync(held.Lease)));
        }
        else
        {
            await ReadAsync(actor, held.Key, LeaseHistory.Read);
        }

        return true;
    }

    private static Task<bool> RevokeAsync(RecordingClient actor, HeldLeaseState held) =>
        actor.WriteAsync(held.Key, LeaseHistory.Revoke, null, async client =>
        await FoundAsync(() => client.Leases.RevokeAsync(held.Lease)));

    private static Task<bool> ReadAsync(RecordingClient actor, string key, string op) =>
        actor.ReadAsync(key, op, async client => await client.GetAsync(key) is not null);

    /// <summary>Executes the call and returns whether the lease existed.</summary>
    private static async Task<bool> FoundAsync(Func<Task> call)
    {
        try
        {
            await call();
            return true;
        }
        catch (KvLeaseNotFoundException)
        {
            return false;
        }
    }
}
