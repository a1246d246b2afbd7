using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Keyspaces;

/// <summary>
/// The work of a group's leader for keyspaces. The meta group's leader drives drops and watches quotas, and a data
/// group's leader brings its group in line with the cluster map. Every step is idempotent and follows from the applied
/// state, so a new leader continues where the last one stopped. Nothing is sent while nothing changes.
/// </summary>
internal sealed class KeyspaceTasks(GroupReplica replica, GroupCalls calls, Func<ClusterMap?> currentMap,
    Func<DateTimeOffset> wallClock)
{
    /// <summary>How long a drop waits for continuous backups to save the keyspace's last writes.</summary>
    public static readonly TimeSpan BackupTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
    /// <summary>The minimum interval between two attempts of one step, each of which writes a log entry.</summary>
    private static readonly TimeSpan RepeatAfter = TimeSpan.FromMilliseconds(500);
    /// <summary>How often a group that has outlived its keyspace is asked whether its leases have ended.</summary>
    private static readonly TimeSpan RemovalInterval = TimeSpan.FromSeconds(5);

    private readonly QuotaMonitor _quotas = new(calls);
    /// <summary>When each recent step may be sent again.</summary>
    private readonly Dictionary<(KeyspaceId Keyspace, GroupId Group, ulong Version), MonotonicTime> _sent = [];
    /// <summary>For each keyspace being dropped, the time at which this leader stops waiting for backups.</summary>
    private readonly Dictionary<KeyspaceId, MonotonicTime> _timeLimit = [];
    private MonotonicTime _next, _nextRemoval;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader || replica.Machine is not { } machine
            || currentMap() is not { } map)
            return;
        _next = now + Interval;
        foreach (var (step, until) in _sent)
            if (until <= now) _sent.Remove(step);
        if (replica.Group == GroupId.Meta)
        {
            DriveDrops(map, now);
            _quotas.Run(map, now);
            return;
        }
        CopyQuotas(map, machine, now);
        foreach (var indexes in IndexCopies.Outdated(map, replica.Group, machine))
            Send(new KeyspaceId(indexes.KeyspaceId), replica.Group, new GroupCommand { SetIndexes = indexes }, now);
        RemoveLeftovers(map, machine, now);
        RepeatLostDrops(map, machine, now);
    }

    private void DriveDrops(ClusterMap map, MonotonicTime now)
    {
        foreach (var id in _timeLimit.Keys)
            if (map.Find(id) is null) _timeLimit.Remove(id);
        foreach (var keyspace in map.Keyspaces)
        {
            if (keyspace.Drop is not { } drop) continue;
            _timeLimit.TryAdd(keyspace.Id, now + BackupTimeout);
            var command = new DropRanges
            {
                KeyspaceId = keyspace.Id.Value, UnixSecond = (ulong)drop.UnixTimeMs / 1000,
                WaitsForBackups = now < _timeLimit[keyspace.Id],
                WaitsForQueries = keyspace.Id.IsIndex,
                ReportsUse = map.Groups.Any(group => group.EtcdKeyspace == keyspace.Id),
            };
            foreach (var group in KeyspaceChanges.PendingGroups(map, keyspace))
                Send(keyspace.Id, group, new GroupCommand { DropRanges = command }, now, Confirm);
        }
        if (now < _nextRemoval) return;
        _nextRemoval = now + RemovalInterval;
        foreach (var group in map.Groups.Where(group => EtcdGroups.IsVacated(map, group)))
        {
            var again = new DropRanges { KeyspaceId = group.EtcdKeyspace.Value, ReportsUse = true };
            Send(group.EtcdKeyspace, group.Id, new GroupCommand { DropRanges = again }, now, Confirm);
        }

        void Confirm(CommandResult dropped) => calls.Call(GroupId.Meta,
            KeyspaceProposals.ForMap(new() { ConfirmDrop = RangesDropped.Parser.ParseFrom(dropped.Response) }),
            now + 2 * CallTimeout, CallRetry.UntilAnswered, static (_, _, _) => { });
    }

    /// <summary>
    /// Copies new quotas from the cluster map into the group's state. The target of a hand-off gets the quota during
    /// the copy, before it opens the range.
    /// </summary>
    private void CopyQuotas(ClusterMap map, GroupStateMachine machine, MonotonicTime now)
    {
        foreach (var keyspace in map.Keyspaces)
        {
            if (keyspace is not { Quota: { } quota, Drop: null }
                || machine.Keyspaces.Quotas.GetValueOrDefault(keyspace.Id)?.Version >= quota.Version)
                continue;
            if (map.HandOffOf(replica.Group)?.Source.Keyspace == keyspace.Id
                || map.Ranges.Any(range => range.Group == replica.Group && range.Keyspace == keyspace.Id))
                Send(keyspace.Id, replica.Group, new GroupCommand { SetKeyspaceQuota = quota }, now);
        }
    }

    /// <summary>
    /// Removes the state of keyspaces that this group should no longer have. One example is the quota of a keyspace
    /// whose ranges have all moved away. After a recovery from quorum loss, there may also be leftover ranges, because
    /// this group lost the entry that dropped them or the meta group lost the entry that created them.
    /// </summary>
    private void RemoveLeftovers(ClusterMap map, GroupStateMachine machine, MonotonicTime now)
    {
        if (map.Recoveries.Count == 0 && machine.Keyspaces.Quotas.IsEmpty) return;
        var known = machine.Owned.All.Select(range => range.Descriptor.Keyspace).Union(machine.Keyspaces.Quotas.Keys);
        foreach (var id in known.Where(id => KeyspaceRules.IsGone(map, id)))
            Send(id, replica.Group, new GroupCommand { DropRanges = new() { KeyspaceId = id.Value } }, now);
    }

    /// <summary>
    /// Drops a keyspace again if the meta group lost the drop in a recovery. A data group drops a keyspace only after
    /// the meta group has decided to, so a drop in the data group's state proves that the decision was made.
    /// </summary>
    private void RepeatLostDrops(ClusterMap map, GroupStateMachine machine, MonotonicTime now)
    {
        if (map.Recoveries.Count == 0) return;
        foreach (var keyspace in map.Keyspaces)
        {
            if (keyspace.Drop is not null || !machine.Keyspaces.Dropped.ContainsKey(keyspace.Id)) continue;
            var drop = new KeyspaceDrop
            {
                KeyspaceId = keyspace.Id.Value, UnixTimeMs = wallClock().ToUnixTimeMilliseconds(),
                // The caller's choice was lost with the drop.
                RemovesGrants = map.Supports(ClusterFeature.DroppedGrants) && !keyspace.Id.IsIndex,
            };
            var change = new ChangeClusterMap { DropKeyspace = drop, FollowerFence = map.Role?.Fence ?? 0 };
            Send(keyspace.Id, GroupId.Meta, KeyspaceProposals.ForMap(change), now);
        }
    }

    /// <summary>
    /// Sends one step to a group. If the step fails, it is still missing from the applied state, so a later run sends
    /// it again.
    /// </summary>
    private void Send(KeyspaceId keyspace, GroupId group, GroupCommand command, MonotonicTime now,
        Action<CommandResult>? succeeded = null)
    {
        var version = command.SetKeyspaceQuota?.Version ?? command.SetIndexes?.Epoch ?? 0;
        if (!_sent.TryAdd((keyspace, group, version), now + RepeatAfter)) return;
        calls.Call(group, command, now + CallTimeout, CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null && result.Status == CommandStatus.Ok) succeeded?.Invoke(result);
        });
    }
}
