using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.IndexedWrites;

public sealed class IndexCatalogTests
{
    private ClusterMap _map = new(new byte[32], revision: 1, clusterVersion: 6, nodes: [], groups: [],
        [new RangeDescriptor(new RangeId(1), Epoch: 1, new Raft.GroupId(2), KeyspaceId.Default, default, default)],
        [new KeyspaceDescriptor(KeyspaceId.Default, "default", Colocation.ByPrefix)]);

    private MapChange Apply(ChangeClusterMap command)
    {
        var change = ClusterMapChanges.Apply(_map, command);
        _map = ClusterMapCodec.FromRecord(ClusterMapCodec.ToRecord(change.Map ?? _map));
        return change;
    }

    private MapChange Create(IndexDefinition definition, ulong replaces = 0) =>
        Apply(new() { CreateIndex = new() { Definition = definition, Replaces = replaces } });

    [Fact]
    public void The_same_definition_changes_nothing_and_another_one_is_refused()
    {
        var id = Create(ByEmail).Number;
        Assert.Equal(MapChange.None(id), Create(ByEmail));
        Assert.Equal(RefusalCode.IndexExists, Create(new(ByEmail) { Unique = false }).Refusal?.Code);
        Assert.Equal(RefusalCode.InvalidPointer, Create(Index("x", new IndexField { Pointer = "/a~" })).Refusal?.Code);
    }

    [Fact]
    public void A_tenant_is_the_first_of_several_fields_and_has_only_its_own_options()
    {
        var text = new IndexField { Pointer = "/a" };
        IndexField[][] misplaced = [[Tenant()], [text, Tenant(), text], [Tenant(), Tenant(), text]];
        Assert.All(misplaced, fields => Assert.Equal(RefusalCode.MisplacedTenantField, RefusalOf(fields)));
        IndexField[] invalid =
        [
            Tenant(0), Tenant(9), Tenant(1, new string('é', 129)), new(Tenant()) { Pointer = "/a" },
            new(Tenant()) { Required = true }, new(Tenant()) { Fold = true }, new(Tenant()) { Each = true },
        ];
        Assert.All(invalid, tenant => Assert.Equal(RefusalCode.InvalidTenantField, RefusalOf(tenant, text)));
        Assert.Equal(RefusalCode.SegmentsWithoutTenant, RefusalOf(new IndexField(text) { Segments = 1 }));
        Assert.Equal(RefusalCode.SegmentsWithoutTenant, RefusalOf(new IndexField(text) { Subprefix = "a" }));
        Assert.Null(RefusalOf(Tenant(8, new string('é', 128)), text));

        RefusalCode? RefusalOf(params IndexField[] fields) => Create(Index("x", fields)).Refusal?.Code;
    }

    [Fact]
    public void Tenant_indexes_of_different_kinds_of_record_do_not_share_the_limit_of_a_key()
    {
        for (var i = 0; i < IndexLimits.PerPrefixMax; i++) Assert.Null(RefusalOf($"n{i}", Tenant(1, "users/")));
        Assert.Null(RefusalOf("orders", Tenant(1, "orders/")));
        Assert.All([Tenant(1, "users/eu/"), Tenant(1, "u"), Tenant(2, "orders/")],
            tenant => Assert.Equal(RefusalCode.TooManyIndexesOnPrefix, RefusalOf("more", tenant)));
        Assert.Equal(RefusalCode.TooManyIndexesOnPrefix, Create(ByEmail).Refusal?.Code);

        RefusalCode? RefusalOf(string name, IndexField tenant) =>
            Create(Index(name, tenant, new IndexField { Pointer = "/a" })).Refusal?.Code;
    }

    [Fact]
    public void After_a_recovery_only_a_replacement_becomes_ready()
    {
        var id = Create(ByEmail).Number;
        MarkReady(id);
        Assert.Equal(IndexState.Ready, _map.Indexes.Single().State);
        _map = _map.After(new QuorumRecovery([], 0), revisionsSkipped: 1000);
        MarkReady(id);
        Assert.Equal(IndexState.Building, _map.Indexes.Single().State);

        var replacement = Create(ByEmail, replaces: id).Number;
        Assert.Equal(MapChange.None(replacement), Create(ByEmail, replaces: id));
        MarkReady(replacement);
        Assert.Equal([IndexState.Dropping, IndexState.Ready], _map.Indexes.Select(index => index.State));

        void MarkReady(ulong index) =>
            Apply(new() { SetIndexProgress = new() { IndexId = index, Phase = IndexPhase.Ready } });
    }

    [Fact]
    public void A_recovery_that_has_lost_the_creation_of_an_index_does_not_reuse_its_id()
    {
        var survivor = _map;
        var lost = new KeyspaceId(Create(ByEmail).Number);
        _map = survivor.After(new QuorumRecovery([], 0), revisionsSkipped: 1000);
        Assert.True(Create(ByEmail).Number > lost.Value);
        Assert.True(KeyspaceRules.IsGone(_map, lost));
    }

    [Theory]
    [InlineData(8, 256, 256, null)]
    [InlineData(9, 256, 256, nameof(RefusalCode.InvalidFieldCount))]
    [InlineData(8, 257, 256, nameof(RefusalCode.IndexPrefixTooLong))]
    [InlineData(8, 256, 257, nameof(RefusalCode.InvalidPointer))]
    public void A_definition_is_limited(int fields, int prefix, int pointerBytes, string? refusal)
    {
        var field = new IndexField { Pointer = new string('/', pointerBytes) };
        var definition = Index("x", [.. Enumerable.Repeat(field, fields)]);
        definition.Prefix = Bytes(new string('p', prefix));
        Assert.Equal(refusal, Create(definition).Refusal?.Code.ToString());
    }

    [Fact]
    public void The_indexes_of_a_key_and_of_the_cluster_are_limited()
    {
        for (var i = 0; i < IndexLimits.PerPrefixMax; i++) Assert.Null(Create(new(ByTag) { Name = $"n{i}" }).Refusal);
        foreach (var prefix in new[] { "", "acct/", "acct/eu/" })
            Assert.Equal(RefusalCode.TooManyIndexesOnPrefix,
                Create(new(ByTag) { Prefix = Bytes(prefix) }).Refusal?.Code);
        for (var i = IndexLimits.PerPrefixMax; i < IndexLimits.PerClusterMax; i++)
            Assert.Null(Create(new(ByTag) { Prefix = Bytes($"{i}/") }).Refusal);
        var refusal = Create(new(ByTag) { Prefix = Bytes("z/") }).Refusal;
        Assert.Equal(RefusalCode.TooManyIndexes, refusal?.Code);
        Assert.Matches("limit of 128 indexes, which all keyspaces share; .*--per-tenant", refusal?.Message);
    }
}
