using KvStore.Node.Calls;
using KvStore.Node.Repair;
using KvStore.Node.Replicas;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Membership;

/// <summary>
/// Requests a replacement for each local replica whose corrupt records cannot be repaired singly, or that has stopped
/// because its files are corrupted or its state has diverged. The node's other replicas keep serving. Runs on the
/// background worker.
/// </summary>
internal sealed class CorruptReplicaReplacer(
    DataDirectory directory, Func<NodeView> view, GroupCalls calls, ReplicaRemoval removal, ReplicaRepairs repairs,
    ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan AskAgainAfter = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan GoFirstAfter = TimeSpan.FromSeconds(30);

    private readonly SortedDictionary<ReplicaId, MonotonicTime> _asked = [];
    /// <summary>Since when the rebuild of a stopped replica has waited for that of another one.</summary>
    private readonly Dictionary<ReplicaId, MonotonicTime> _waitingSince = [];
    private readonly HashSet<GroupId> _named = [];
    private readonly HashSet<ReplicaId> _logged = [];

    /// <returns>The time of the next check, or null while the node has no map of the minimum version.</returns>
    public MonotonicTime? RepairReplicas(MonotonicTime now)
    {
        var known = view();
        if (known.Map is not { } map || map.AwaitsRaise()) return null;
        _named.RemoveWhere(map.WasRemoved);
        foreach (var held in known.Replicas)
            if (held.StoppedReason is not null && held.Id != ReplicaId.None && map.WasRemoved(held.Group))
                removal.Begin(held);
        foreach (var group in map.Groups)
        {
            var held = known.Find(group.Id);
            if (held is not null) Name(held);
            if (held is { StoppedReason: null }) LogCorruption(held);
            if (held is { Corruption: not null, StoppedReason: null } && held.CorruptionReports.NeedsRebuild)
                Rebuild(held, now);
            if (group.Id == GroupId.Meta) continue;
            if (held is { StoppedReason: not null } && !directory.Removed.Has(held.Id))
                Repair(held, group, map.LastReplica, now);
            // Request a replacement for a voter or read replica that this node has already deleted. This happens if the
            // node deleted the replica as unwanted, but a leader with an older map had promoted it.
            foreach (var kept in group.Wanted.Count > 0 ? group.Wanted : group.Replicas)
                if ((kept.Kind == ReplicaKind.Voter || kept.IsReadReplica) && directory.Removed.Has(kept.Id))
                    Ask(group.Id, kept.Id, NodeId.None, now);
        }
        repairs.StartDue(known);
        return now + Interval;
    }

    /// <summary>
    /// Handles a message from the meta group's leader when this node's replica of that group does not work. The node
    /// then receives no map updates, so it decides by the replica id that the message is addressed to. If that is the
    /// corrupt replica, it requests a replacement. A higher id means that the corrupt replica has left the group, so
    /// the node deletes it.
    /// </summary>
    public void MetaLeaderCalls(GroupReplica held, ReplicaId called, NodeId leader, MonotonicTime now)
    {
        if (held.Id == ReplicaId.None || directory.Removed.Has(held.Id)) return;
        if (called == held.Id && held.LogRepair == LogRepairStage.None) Ask(GroupId.Meta, held.Id, leader, now);
        else if (called > held.Id) removal.Begin(held);
    }

    /// <summary>
    /// Stores the replica's id on disk, because after membership changes the map may no longer identify the replicas of
    /// an initial member.
    /// </summary>
    private void Name(GroupReplica held)
    {
        if (held.Id == ReplicaId.None || !_named.Add(held.Group)) return;
        try
        {
            directory.Name(held.Group, held.Id);
        }
        catch (DiskFullException)
        {
            // Tolerate a full disk, so that the node keeps serving reads. The next check tries to store the id again.
            _named.Remove(held.Group);
        }
    }

    private void LogCorruption(GroupReplica running)
    {
        if (running.Corruption is not { } corruption) _logged.Remove(running.Id);
        else if (_logged.Add(running.Id)) NodeLogMessages.RecordCorrupt(logger, running.Group, running.Id, corruption);
    }

    /// <summary>
    /// Requests a replacement for a corrupt replica that is still running. The group's leader removes such a replica
    /// only while all other voters respond, and its own records are intact.
    /// </summary>
    private void Rebuild(GroupReplica running, MonotonicTime now)
    {
        if (running.View.Configuration.Voters.Count > 1) Ask(running.Group, running.Id, NodeId.None, now);
    }

    /// <summary>
    /// Requests a replacement for a stopped replica, and deletes the replica once the map no longer lists it. A stopped
    /// replica handles no Raft messages, so only the map can reveal its removal.
    /// </summary>
    private void Repair(GroupReplica stopped, GroupDescriptor group, ReplicaId lastGiven, MonotonicTime now)
    {
        if (stopped.Id == ReplicaId.None || stopped.Id > lastGiven) return;
        var isMember = group.Replicas.Any(each => each.Id == stopped.Id);
        if (isMember && stopped.LogRepair == LogRepairStage.None && !TryGoFirst(stopped, group, now))
            Ask(group.Id, stopped.Id, NodeId.None, now);
        if (!isMember && group.Wanted.All(each => each.Id != stopped.Id)) removal.Begin(stopped);
    }

    /// <summary>
    /// Cancels the pending rebuild of another voter, and requests that of the stopped replica instead. The leader does
    /// not remove a running voter while one has stopped, and a group has one rebuild at a time, so both would wait
    /// forever. The other replica asks again if it is still corrupt.
    /// </summary>
    private bool TryGoFirst(GroupReplica stopped, GroupDescriptor group, MonotonicTime now)
    {
        var pending = group.Wanted.FirstOrDefault(wanted =>
            group.Voters.Any(old => old.Node == wanted.Node && old.Id < wanted.Id && old.Id != stopped.Id));
        var blocksRemovals = group.Wanted.Any(wanted => wanted.Id == stopped.Id && wanted.Kind == ReplicaKind.Voter);
        if (pending is null || !blocksRemovals)
        {
            _waitingSince.Remove(stopped.Id);
            return false;
        }

        if (_waitingSince.TryAdd(stopped.Id, now) || now - _waitingSince[stopped.Id] < GoFirstAfter) return false;
        _waitingSince.Remove(stopped.Id);

        var cancel = new TakeMoveBack { GroupId = group.Id.Value, ReplicaId = pending.Id.Value };
        Change(new ChangeClusterMap { TakeMoveBack = cancel }, NodeId.None, now,
            then: () => Change(ReseedOf(group.Id, stopped.Id), NodeId.None, now));
        return true;
    }

    /// <summary>
    /// Asks the meta group to rebuild a replica. The outcome is ignored, because a rejected request is repeated.
    /// </summary>
    private void Ask(GroupId group, ReplicaId replica, NodeId leader, MonotonicTime now)
    {
        if (_asked.TryGetValue(replica, out var asked) && now - asked < AskAgainAfter) return;
        _asked[replica] = now;
        Change(ReseedOf(group, replica), leader, now);
    }

    private static ChangeClusterMap ReseedOf(GroupId group, ReplicaId replica) =>
        new() { ReseedReplica = new ReseedReplica { GroupId = group.Value, ReplicaId = replica.Value } };

    private void Change(ChangeClusterMap change, NodeId leader, MonotonicTime now, Action? then = null) =>
        calls.Call(GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, now + AskAgainAfter,
            CallRetry.UntilAnswered, (_, _, _) => then?.Invoke(), leader);
}
