using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Recording;
using KvStore.Jepsen.Workloads.AcrossRanges;

namespace KvStore.Jepsen.Workloads.Standby;

/// <summary>
/// Runs the bank with a continuous backup and a standby. At the end, the standby is promoted in the middle of further
/// transfers, and its state is recorded like a restored backup.
/// </summary>
internal sealed class StandbyWorkload(StandbyWorkload.Takeover takeover) : IWorkload
{
    private static readonly TimeSpan LoadTime = TimeSpan.FromSeconds(1.5), SwitchoverTimeout = TimeSpan.FromMinutes(1);

    private readonly CrossBankWorkload _bank = new();
    private readonly ConcurrentDictionary<RecordingClient, bool> _actors = [];
    private WorkloadContext _site = null!;
    private ProcessCluster? _second;
    private StandbySite? _standby;

    public enum Takeover
    {
        /// <summary>The standby must have every transfer that was acknowledged before the reported time.</summary>
        Forced,

        /// <summary>The standby must have every acknowledged transfer.</summary>
        Planned,
    }

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        _site = site;
        await _bank.PrepareAsync(site, cancellationToken);
        _second = await StandbySite.StartClusterAsync(site, cancellationToken);
        _standby = new StandbySite(_second, site.Cluster, site.Directory);
        await _standby.BeginFaultsAsync(site.Seed, cancellationToken);
    }

    public Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Writer) _actors[actor] = true;
        return _bank.StepAsync(actor, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        if (!await _bank.FinishAsync(actor)) return false;
        await _standby!.HealAsync();
        var (primary, standby) = (_site.Client.Current, new KvStandby(_standby.Client));
        // The lock is never released, because a closed primary would refuse that. Its lease expires.
        var held = await primary.Locks.AcquireAsync("standby");
        using var stop = new CancellationTokenSource();
        var load = Task.WhenAll(_actors.Keys.Select(async each =>
        {
            while (!stop.IsCancellationRequested) await _bank.StepAsync(each, stop.Token);
        }));
        DateTimeOffset point;
        try
        {
            await Task.Delay(LoadTime);
            if (takeover == Takeover.Forced) await _standby.LosePrimaryAsync();
            point = await (takeover == Takeover.Forced ? standby.PromoteAsync(_standby.Backup)
                : standby.SwitchOverAsync(_standby.Backup, primary, SwitchoverTimeout));
        }
        finally
        {
            await stop.CancelAsync();
            await load;
        }

        var now = _site.Recorder.Now;
        var instant = now + (long)(point - DateTimeOffset.UtcNow).TotalNanoseconds;
        var period = takeover == Takeover.Planned ? new JsonArray(now, now)
            : new JsonArray(instant - RestoreWorkload.ClockTolerance, instant + RestoreWorkload.ClockTolerance);
        var state = await Bank.ScanAsync(await _standby.Client.SnapshotAsync(), [KvRange.All]);
        await actor.ReadAsync("", RestoreWorkload.Restore, period, _ => Task.FromResult(state));
        await RequireFencedAsync(held.Fence);
        _site.Promoted = _standby.Client;
        return true;
    }

    public async Task CleanUpAsync()
    {
        if (_standby is not null) await _standby.DisposeAsync();
        if (_second is not null) await _second.DisposeAsync();
    }

    /// <summary>Checks that an old token stays refused even when the lock is held again.</summary>
    private async Task RequireFencedAsync(KvFence old)
    {
        await using var held = await _standby!.Client.Locks.AcquireAsync("standby");
        try
        {
            await _standby.Client.PutAsync("fenced", "", new KvWriteOptions { Fence = old });
        }
        catch (KvFencedException) when (held.FencingToken > old.Token)
        {
            return;
        }
        throw new InvalidOperationException("the promoted standby has accepted a fencing token of the old primary");
    }
}
