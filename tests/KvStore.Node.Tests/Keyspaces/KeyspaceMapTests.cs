using KvStore.Shared.Versions;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Keyspaces;

public sealed class KeyspaceMapTests
{
    private ClusterMap _map = ClusterMapCodec
        .TryBuild(InitialClusterMap.Build(new BootstrapSettings("token", [new(new(1), "host:1", "host:2", "")], 4, 1)))!
        .Next(clusterVersion: ClusterFeature.MovingRanges.Version);

    [Fact]
    public void Below_cluster_version_3_the_map_does_not_change()
    {
        _map = _map.Next(clusterVersion: ClusterFeature.ChangingMap.Version);

        Assert.NotNull(Create("orders").Refusal);
        Assert.NotNull(Apply(new() { SetKeyspaceQuota = new() { KeyspaceId = 1, Bytes = 1 } }).Refusal);
    }

    [Fact]
    public void Keyspaces_are_spread_evenly_over_the_groups_up_to_their_limit()
    {
        while (_map.Keyspaces.Count < KeyspaceRules.KeyspacesMax) Assert.Null(Create($"k{_map.Revision}").Refusal);

        Assert.Contains("limit of 256 keyspaces", Create("more").Refusal?.Message, StringComparison.Ordinal);
        Assert.All(_map.Ranges.CountBy(range => range.Group), group => Assert.InRange(group.Value, 64, 65));
    }

    [Theory, InlineData(4u, false), InlineData(5u, true)]
    public void From_cluster_version_5_a_new_keyspace_avoids_unreachable_groups(uint version, bool avoids)
    {
        _map = _map.Next(clusterVersion: version);
        Apply(new() { AddGroup = new() { GroupId = 5, Nodes = { 1 } } });

        foreach (var isEtcd in (bool[])[true, false])
        {
            var wanted =
                new KeyspaceRecord { Name = "new", Etcd = isEtcd, GroupNodes = { 1 }, UnreachableGroups = { 5 } };
            var created = ClusterMapChanges.Apply(_map, new() { CreateKeyspace = wanted });
            Assert.Equal(avoids, created.Map!.Resolve(new KeyspaceId(created.Number), default)!.Group.Value != 5);
        }
    }

    [Fact]
    public void A_name_keeps_its_revision_floor_after_the_map_has_forgotten_its_drop()
    {
        CreateAndDrop("first", lastRevision: 500);
        Assert.Equal(0UL, CreateAndDrop("other", lastRevision: 1));
        for (var i = 0; i < 64; i++) CreateAndDrop("other", lastRevision: 1);
        _map = ClusterMapCodec.FromRecord(ClusterMapCodec.ToRecord(_map));

        Assert.DoesNotContain(_map.Dropped.Recent, drop => drop.Name == "first");
        Assert.Equal(501UL, CreateAndDrop("first", lastRevision: 501));
    }

    /// <returns>The revision at which the keyspace has started.</returns>
    private ulong CreateAndDrop(string name, ulong lastRevision)
    {
        var id = Create(name).Number;
        var (keyspace, group) = (_map.Find(new KeyspaceId(id))!, _map.Resolve(new KeyspaceId(id), default)!.Group);
        Apply(new() { DropKeyspace = new() { KeyspaceId = id } });
        Assert.Contains("being dropped", Create(name).Refusal?.Message, StringComparison.Ordinal);
        Apply(new() { ConfirmDrop = new() { KeyspaceId = id, Group = group.Value, LastRevision = lastRevision } });
        return keyspace.Origin!.RevisionFloor;
    }

    private MapChange Create(string name) => Apply(new() { CreateKeyspace = new() { Name = name } });

    private MapChange Apply(ChangeClusterMap command)
    {
        var change = ClusterMapChanges.Apply(_map, command);
        _map = change.Map ?? _map;
        return change;
    }
}
