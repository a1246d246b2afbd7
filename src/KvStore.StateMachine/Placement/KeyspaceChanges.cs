using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Creates and drops keyspaces in the cluster map, and records their quotas (docs/internals/keyspaces.md). Each method
/// returns the id of the keyspace in the result's Number.
/// </summary>
internal static class KeyspaceChanges
{
    /// <summary>
    /// The number of completed drops that the map keeps. It must never change, because all replicas must agree.
    /// </summary>
    private const int DroppedMax = 64;

    /// <summary>The maximum number of alarms per keyspace. It must never change, because apply checks it.</summary>
    private const int AlarmsMax = 64;

    public const ulong FirstEpoch = 1;

    public static MapChange Apply(ClusterMap map, ChangeClusterMap command)
    {
        if (!map.Supports(ClusterFeature.Keyspaces)) return MapChange.Refused(new(RefusalCode.UnknownMapChange));
        return command.ChangeCase switch
        {
            ChangeClusterMap.ChangeOneofCase.CreateKeyspace => Create(map, command.CreateKeyspace),
            ChangeClusterMap.ChangeOneofCase.SetKeyspaceQuota => SetQuota(map, command.SetKeyspaceQuota),
            ChangeClusterMap.ChangeOneofCase.DropKeyspace => BeginDrop(map, command.DropKeyspace),
            _ => ConfirmDrop(map, command.ConfirmDrop),
        };
    }

    /// <summary>
    /// Returns the groups that have yet to delete their ranges of a keyspace that is being dropped. The list is empty
    /// while one of the keyspace's ranges is being split, moved or merged, because the owners of its ranges are not
    /// final until that ends.
    /// </summary>
    public static List<GroupId> PendingGroups(ClusterMap map, KeyspaceDescriptor keyspace) =>
        keyspace.Drop is not { } drop || map.HandOffs.Any(handOff => handOff.Source.Keyspace == keyspace.Id) ? []
        : [.. map.Ranges.Where(range => range.Keyspace == keyspace.Id).Select(range => range.Group).Distinct()
            .Where(group => !drop.DoneGroups.Contains(group.Value))];

    public static MapChange SetAlarm(ClusterMap map, SetSpaceAlarm alarm)
    {
        if (map.Find(new KeyspaceId(alarm.KeyspaceId)) is not { Drop: null } keyspace)
            return MapChange.Refused(new(RefusalCode.KeyspaceDropped, alarm.KeyspaceId));
        if (keyspace.SpaceAlarms.Contains(alarm.MemberId) == alarm.Raised) return MapChange.None(alarm.KeyspaceId);
        if (alarm.Raised && keyspace.SpaceAlarms.Count >= AlarmsMax)
            return MapChange.Refused(new(RefusalCode.TooManyAlarms, AlarmsMax));
        var members = alarm.Raised
            ? keyspace.SpaceAlarms.Append(alarm.MemberId) : keyspace.SpaceAlarms.Except([alarm.MemberId]);
        return MapChange.To(map.Next(keyspaces: Replace(map, keyspace with { SpaceAlarms = [.. members.Order()] })),
            alarm.KeyspaceId);
    }

    private static MapChange Create(ClusterMap map, KeyspaceRecord wanted)
    {
        var origin = wanted.Origin?.Clone() ?? new KeyspaceOrigin();
        if (origin.RequestId != 0
            && map.Keyspaces.FirstOrDefault(other => other.Origin?.RequestId == origin.RequestId) is { } earlier)
            return MapChange.None(earlier.Id.Value);
        if (KeyspaceRules.CreationRefusal(map, wanted) is { } reason) return MapChange.Refused(reason);
        var rangeId = new RangeId(map.LastRange.Value + 1);
        IReadOnlyList<ulong> avoided =
            map.Supports(ClusterFeature.AvoidingUnreachableGroups) ? wanted.UnreachableGroups : [];
        var own = wanted.Etcd ? EtcdGroups.Provide(map, wanted.GroupNodes, avoided) : default;
        if (own.Refusal is { } noGroup)
            return MapChange.Refused(new(RefusalCode.NoGroupForEtcdKeyspace, noGroup));
        map = own.Map ?? map;
        if ((wanted.Etcd ? new GroupId(own.Number) : ChooseGroup(map, rangeId, avoided)) is not { } group)
            return MapChange.Refused(new(RefusalCode.NoGroupForKeyspace));
        var id = KeyspaceRules.IdAt(map.Revision + 1);
        origin.RevisionFloor = RevisionFloor(map, wanted);
        var keyspace =
            new KeyspaceDescriptor(id, wanted.Name,
                RangeDescriptorCodec.ColocationOf(wanted.SplitNever, wanted.SplitAnywhere))
            {
                Origin = origin, HasOwnGroup = wanted.Etcd,
                Quota = wanted.Quota is { Bytes: > 0 and var bytes } ? NextQuota(map, id, bytes, false) : null,
            };
        var range = new RangeDescriptor(rangeId, FirstEpoch, group, id, default, default)
        {
            Colocation = keyspace.Colocation, HasOwnGroup = wanted.Etcd,
        };
        return MapChange.To(
            map.Next(keyspaces: [.. map.Keyspaces, keyspace], ranges: [.. map.Ranges, range], lastRange: rangeId),
            id.Value);
    }

    /// <summary>
    /// Chooses the group with the fewest ranges, and breaks ties by the hash ring. A group that has a placement policy,
    /// is kept for one, or that the caller wants to avoid, is chosen only if there is no other group.
    /// </summary>
    private static GroupId? ChooseGroup(ClusterMap map, RangeId range, IReadOnlyList<ulong> avoided)
    {
        var groups = map.Groups.Select(group => group.Id).Where(id => id != GroupId.Meta && !map.IsDedicated(id))
            .Select(id => id.Value).ToList();
        return groups.Count == 0 ? null : new HashRing(groups).Preference(range.Value).Select(id => new GroupId(id))
            .MinBy(group => (avoided.Contains(group.Value), !map.Find(group)!.Placement.IsNone,
                map.Find(group)!.WasAddedForPolicy && EtcdGroups.IsFree(map, group),
                map.Ranges.Count(other => other.Group == group)));
    }

    /// <summary>
    /// Returns a revision above all revisions that an earlier keyspace with this name has used, in this cluster or in
    /// the source of a restore. Resume tokens, snapshots and conditions from that keyspace then match nothing in the
    /// new one.
    /// </summary>
    private static ulong RevisionFloor(ClusterMap map, KeyspaceRecord wanted) =>
        map.Dropped.Recent.Where(drop => drop.Name == wanted.Name).Select(drop => drop.LastRevision + 1)
            .Append(map.Dropped.ForgottenFloor)
            .Append(wanted.Etcd && map.Floors.Etcd is { } etcd ? etcd.Revision : map.Floors.Number).Max();

    private static MapChange SetQuota(ClusterMap map, KeyspaceQuota wanted)
    {
        if (map.Find(new KeyspaceId(wanted.KeyspaceId)) is not { Drop: null } keyspace)
            return MapChange.Refused(new(RefusalCode.KeyspaceDropped, wanted.KeyspaceId));
        if (keyspace.Id == KeyspaceId.System)
            return MapChange.Refused(new(RefusalCode.QuotaOnSystemKeyspace));
        var current = keyspace.Quota ?? new KeyspaceQuota();
        if (wanted.Version != 0 && wanted.Version != current.Version) return MapChange.None(keyspace.Id.Value);
        var (bytes, isExceeded) = wanted.Version != 0 ? (current.Bytes, wanted.Exceeded)
            : (wanted.Bytes, current.Exceeded && wanted.Bytes != 0 && wanted.Bytes <= current.Bytes);
        if ((bytes, isExceeded) == (current.Bytes, current.Exceeded)) return MapChange.None(keyspace.Id.Value);
        var changed = keyspace with { Quota = NextQuota(map, keyspace.Id, bytes, isExceeded) };
        return MapChange.To(map.Next(keyspaces: Replace(map, changed)), keyspace.Id.Value);
    }

    private static KeyspaceQuota NextQuota(ClusterMap map, KeyspaceId id, ulong bytes, bool isExceeded) =>
        new() { KeyspaceId = id.Value, Version = map.Revision + 1, Bytes = bytes, Exceeded = isExceeded };

    /// <summary>Begins to drop a keyspace together with its indexes, or a single index.</summary>
    public static MapChange BeginDrop(ClusterMap map, KeyspaceDrop wanted)
    {
        if (map.Find(new KeyspaceId(wanted.KeyspaceId)) is not { Drop: null } keyspace)
            return MapChange.None(wanted.KeyspaceId);
        if (KeyspaceRules.IsBuiltIn(keyspace.Id))
            return MapChange.Refused(new(RefusalCode.DropOfBuiltInKeyspace, keyspace.Name));
        var dropped = map.Keyspaces.Where(each => each.Drop is null && (each == keyspace || each.Owner == keyspace.Id))
            .Select(each => each.Id).ToList();
        var keyspaces = map.Keyspaces.Select(each => !dropped.Contains(each.Id) ? each : each with
        {
            Drop = new KeyspaceDrop
            {
                KeyspaceId = each.Id.Value, Name = each.Name, RequestId = wanted.RequestId,
                UnixTimeMs = wanted.UnixTimeMs, RemovesGrants = wanted.RemovesGrants && each == keyspace,
            },
        });
        var handOffs = map.HandOffs.Select(handOff =>
            handOff.Phase == HandOffPhase.Copying && dropped.Contains(handOff.Source.Keyspace)
                ? handOff with { Phase = HandOffPhase.Aborted, AbortReason = LegacyRefusals.AbortedByDrop }
                : handOff);
        return MapChange.To(map.Next(keyspaces: [.. keyspaces], handOffs: [.. handOffs]), keyspace.Id.Value);
    }

    private static MapChange ConfirmDrop(ClusterMap map, RangesDropped done)
    {
        var change = RecordDroppedRanges(map, done);
        return change with { Map = EtcdGroups.RemoveIfUnused(change.Map ?? map, done) ?? change.Map };
    }

    private static MapChange RecordDroppedRanges(ClusterMap map, RangesDropped done)
    {
        if (map.Find(new KeyspaceId(done.KeyspaceId)) is not { Drop: not null } keyspace
            || PendingGroups(map, keyspace) is var pending && !pending.Contains(new GroupId(done.Group)))
            return MapChange.None(done.KeyspaceId);
        var drop = keyspace.Drop.Clone();
        drop.DoneGroups.Add(done.Group);
        drop.LastRevision = Math.Max(drop.LastRevision, done.LastRevision);
        drop.UnsavedHolds.Add([.. done.UnsavedHolds.Except(drop.UnsavedHolds, StringComparer.Ordinal)]);
        if (pending.Count > 1)
            return MapChange.To(map.Next(keyspaces: Replace(map, keyspace with { Drop = drop })), done.KeyspaceId);
        drop.DoneGroups.Clear();
        return MapChange.To(
            map.Next(keyspaces: [.. map.Keyspaces.Where(other => other.Id != keyspace.Id)],
                ranges: [.. map.Ranges.Where(range => range.Keyspace != keyspace.Id)],
                dropped: keyspace.Id.IsIndex ? null : Remember(map.Dropped, drop)),
            done.KeyspaceId);
    }

    private static DroppedKeyspaces Remember(DroppedKeyspaces before, KeyspaceDrop drop) => new()
    {
        Recent = { before.Recent.TakeLast(DroppedMax - 1), drop },
        ForgottenFloor = before.Recent.SkipLast(DroppedMax - 1).Select(old => old.LastRevision + 1)
            .Append(before.ForgottenFloor).Max(),
    };

    public static List<KeyspaceDescriptor> Replace(ClusterMap map, KeyspaceDescriptor keyspace) =>
        [.. map.Keyspaces.Select(other => other.Id == keyspace.Id ? keyspace : other)];
}
