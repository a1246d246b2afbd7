using System.Collections.Concurrent;
using KvStore.Node.Replicas;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Finds pending hand-off work for the groups that this node leads, using the cluster map and the applied state. It
/// runs at most one task per group at a time. Thread-safe.
/// </summary>
internal sealed class HandOffScheduler(HandOffServices services, NodeFailure failure)
{
    private static readonly TimeSpan ResumeAfter = TimeSpan.FromMilliseconds(20);

    /// <summary>The groups with running work, and the driver if that work is a hand-off.</summary>
    private readonly ConcurrentDictionary<GroupId, HandOffDriver?> _running = [];

    /// <summary>
    /// For each group, the last hand-off that this node has ended, which the local map may still list. The number of
    /// recoveries is stored too, because a later recovery can undo the end of the hand-off.
    /// </summary>
    private readonly ConcurrentDictionary<GroupId, (ulong Id, int Recoveries)> _ended = [];

    /// <summary>
    /// How many recoveries from quorum loss the cluster had gone through when this node last compared the cluster map
    /// with the ranges that the groups own.
    /// </summary>
    private volatile int _recoveriesChecked;

    public CopyProgress? ProgressOf(ulong id) => _running.Values.FirstOrDefault(driver => driver?.Id == id)?.Progress;

    /// <summary>Starts the replica's next hand-off task, if there is one. The call is cheap if there is none.</summary>
    public void StartNextTask(GroupReplica replica)
    {
        if (!replica.View.IsLeader || _running.ContainsKey(replica.Group) || FindWork(replica) is null
            || !_running.TryAdd(replica.Group, null)) return;
        services.Worker.Post(() => _ = RunAsync(replica));
    }

    private Func<Task>? FindWork(GroupReplica replica)
    {
        if (services.View().Map is not { } map || map.AwaitsRaise()
            || (map.HandOffs.Count == 0 && map.Recoveries.Count == 0)) return null;
        return replica is { View.IsLeader: true, StoppedReason: null } ? FindWork(replica, map) : null;
    }

    private Func<Task>? FindWork(GroupReplica replica, ClusterMap map)
    {
        if (replica.Machine?.HandOffs is not { } status) return null;
        if (HandOffRecovery.FindMissed(map, replica.Group, status) is { } missed)
            return () => new HandOffRecovery(replica, services).ReplayAsync(missed);
        if (HandOffRecovery.FindOrphan(map, status) is { } orphan)
            return () => new HandOffRecovery(replica, services).SettleAsync(orphan, map);
        if (map.HandOffOf(replica.Group) is { } handOff && handOff.SourceGroup == replica.Group
            && _ended.GetValueOrDefault(replica.Group) != (handOff.Id, map.Recoveries.Count))
            return () => DriveAsync(replica, handOff);
        return replica.Group == GroupId.Meta && map.Recoveries.Count > _recoveriesChecked
            ? () => AdoptRangesAsync(replica, map) : null;
    }

    private async Task RunAsync(GroupReplica replica)
    {
        try
        {
            while (FindWork(replica) is { } work)
                if (!await TryRunAsync(replica, work)) await services.Worker.DelayAsync(ResumeAfter);
            _running.TryRemove(replica.Group, out _);
            StartNextTask(replica);
        }
        catch (Exception e)
        {
            failure.Report(services.Worker.Name, e);
        }
    }

    private async Task<bool> TryRunAsync(GroupReplica replica, Func<Task> work)
    {
        try
        {
            await work();
            return true;
        }
        catch (Exception e) when (e is StepFailedException || ReadFailures.Translate(replica, e) is not null
            || e is IOException)
        {
            HandOffLogMessages.Interrupted(services.Logger, replica.Group, e.Message);
            return false;
        }
    }

    private async Task DriveAsync(GroupReplica replica, HandOff handOff)
    {
        var driver = new HandOffDriver(replica, handOff, services);
        _running[replica.Group] = driver;
        var recoveries = services.View().Map!.Recoveries.Count;
        await driver.RunAsync();
        _ended[replica.Group] = (handOff.Id, recoveries);
    }

    private async Task AdoptRangesAsync(GroupReplica replica, ClusterMap map)
    {
        await new HandOffRecovery(replica, services).AdoptRangesAsync(map);
        _recoveriesChecked = map.Recoveries.Count;
    }
}
