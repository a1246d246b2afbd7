using KvStore.Node.Calls;
using KvStore.Node.Indexes;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.Indexes.AccountQueries;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Indexes;

/// <summary>The records are "acct/TENANT/users/...", and their email addresses are unique within a tenant.</summary>
public sealed class TenantIndexTests : IDisposable
{
    private static readonly string[] Tenants = ["a", "g", "m", "t"];

    private readonly MovingCluster _cluster = new(VirtualCluster.Started(seed: 21, configure: options => options with
    {
        DataGroups = 4, HistoryKept = TimeSpan.FromSeconds(3),
        BalancingPolicy = new()
        {
            ClusterBytesMin = 64 << 10, SplitBytesMin = 0, MoveBytes = 32 << 10, SizeDelay = TimeSpan.FromSeconds(1),
            MergeDelay = TimeSpan.FromSeconds(20),
        },
    }));

    private int _lastUser = 100;

    private VirtualCluster World => _cluster.World;

    private IndexDescriptor Local => Named("local").FindIn(World.Map)!;

    private List<RangeDescriptor> Pieces => [.. World.Map.Ranges.Where(range => range.Keyspace == Local.Id)];

    private IEnumerable<GroupId> Groups => BalancingPolicy.SharedGroups(World.Map).Select(group => group.Id);

    private long Coordinated => World.Up.Sum(node => node.Node.TransactionCounts.Commits);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Values_are_unique_within_a_tenant_and_other_keys_are_ignored()
    {
        _cluster.SplitRecords("m/");
        _cluster.Write("a/files/1", "not JSON");
        _cluster.Write("a", "not JSON");
        foreach (var tenant in (string[])["a", "a-b", "a0", "m"]) _cluster.Write($"{tenant}/users/1", User("ann"));
        Build();
        _cluster.Write("a/orders/1", User("ann"));
        _cluster.Write("a/users/2", User("abe"));

        var duplicate = ErrorOf(World.Run(InsertAsync("m", "ann")));
        Assert.Equal((NodeErrorReason.UniqueViolation, """["m","ann"]"""), (duplicate.Reason, duplicate.IndexValues));
        Assert.Equal("a/users/2 a/users/1", _cluster.QueryAll(By("local", "a")));
        Assert.Equal("m/users/1", _cluster.QueryAll(By("local", "m", "ann")));
        Assert.Equal("a-b/users/1 a/users/2 a/users/1 a0/users/1 m/users/1", _cluster.QueryAll(By("local")));
        Assert.Equal(4, _cluster.Count(By("local") with { Filter = new([]) { StartsWith = "a" } }).Count);
        Assert.Equal("a0/users/1 m/users/1", _cluster.QueryAll(
            By("local") with { Filter = new([]) { Lower = new(QueryValue.Literal("a"), IsExclusive: true) } }));
        Assert.Equal("", _cluster.QueryAll(By("local", new string('a', 5000))));
        Assert.All([By("local", "a/"), By("local") with { Filter = new([]) { StartsWith = "a/s" } }],
            query => Assert.Contains("without a slash",
                Assert.Throws<NodeException>(() => _cluster.Query(query)).Message, StringComparison.Ordinal));
        Assert.Equal(5, VerifiedRecords());
    }

    [Fact]
    public void A_new_index_is_cut_like_its_records_and_a_tenant_needs_no_other_group()
    {
        _cluster.SplitRecords("m/");
        Build();
        Assert.Equal([_cluster.RangeOf("acct/a/").Group, _cluster.RangeOf("acct/m/").Group],
            Pieces.Select(range => range.Group));
        Assert.Equal(0, CoordinatedInsertsInto(Tenants));

        var page = _cluster.Query(By("local", "t") with { Transaction = [] });
        Assert.All(page.Conditions,
            condition => Assert.StartsWith("acct/t/users/", condition.Key.ToStringUtf8(), StringComparison.Ordinal));
        var before = Coordinated;
        Assert.True(CommitsInTenant(page.Conditions));
        Assert.False(CommitsInTenant(page.Conditions));
        Assert.Equal(before, Coordinated);

        var everyone = _cluster.Query(By("local") with { Transaction = [] }).Conditions;
        Assert.Equal((true, false), (CommitsInTenant(everyone), CommitsInTenant(everyone)));

        // The key of a condition is authorized as a prefix, so it must not reveal changes of another tenant.
        var other = _cluster.Query(By("local", "m") with { Transaction = [] }).Conditions[0];
        Assert.True(CommitsInTenant([other]));
        Assert.False(CommitsInTenant([new(other) { Key = Bytes("acct/t/users/") }]));

        bool CommitsInTenant(IEnumerable<Compare> conditions)
        {
            var commit = Txn.Of(Txn.Put($"acct/t/users/{++_lastUser}", User($"{_lastUser}")));
            commit.AcrossRanges = true;
            commit.Compares.Add(conditions);
            var route = commit.Compares[0].Key.ToStringUtf8();
            return World.Run(_cluster.SendAsync(route, Txn.Command(commit))).Response().Succeeded;
        }
    }

    [Fact]
    public void Entries_follow_splits_moves_and_merges_of_their_records()
    {
        Build();
        var home = _cluster.RangeOf("acct/").Group;
        _cluster.SplitRecords("g/");
        Move("acct/t/", home, splitKey: "acct/t/");
        Assert.Equal(2, CoordinatedInsertsInto(Tenants));

        Balance();
        Assert.Equal((3, 0), (Pieces.Count, CoordinatedInsertsInto(Tenants)));

        Move("acct/g/", Groups.First(group => Pieces.TrueForAll(piece => piece.Group != group)));
        Balance();
        Assert.Equal((3, 0), (Pieces.Count, CoordinatedInsertsInto(Tenants)));

        Move("acct/g/", home);
        World.RunUntil(() => Pieces.Count == 1, 2 * MovingCluster.Enough);
        Assert.Equal((home, 0), (Pieces[0].Group, CoordinatedInsertsInto(Tenants)));
        Assert.Equal(16, VerifiedRecords());
    }

    [Fact]
    public void Of_racing_writers_one_per_tenant_gets_a_value_while_records_and_entries_move()
    {
        Build();
        Spread("acct/");
        SetMode(BalancingMode.On);
        _cluster.Begin("acct/m/", "acct/m/");
        var races = new List<Task<CommandResult>[]>();
        for (var settled = 0; settled < 3; settled += HasFollowed() && Pieces.Count == 2 ? 1 : 0)
        {
            Assert.True(races.Count < 2000, "the entries have not followed");
            var email = $"{races.Count}";
            foreach (var tenant in (string[])["a", "m"])
                races.Add([InsertAsync(tenant, email), InsertAsync(tenant, email)]);
            World.RunFor(TimeSpan.FromMilliseconds(World.Map.HandOffs.Count > 0 ? 5 : 100));
        }

        Assert.All(races, race => Assert.Equal([CommandStatus.Ok, CommandStatus.FailedPrecondition],
            race.Select(write => World.Run(write).Status).OrderBy(status => status != CommandStatus.Ok)));
        Assert.InRange(Coordinated, 1, races.Count);
        Assert.Equal(races.Count, VerifiedRecords());
    }

    [Fact]
    public void A_tenant_that_a_split_cuts_in_two_stays_unique_and_its_neighbours_stay_local()
    {
        Build();
        foreach (var prefix in (string[])["acct/", "acct/m/", "acct/m/users/"]) Spread(prefix);
        _cluster.Write("m/users/!", User("ann"));
        _cluster.SplitRecords("m/users/0");
        Balance();

        Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(World.Run(InsertAsync("m", "ann"))).Reason);
        Assert.Equal((0, 1), (CoordinatedInsertsInto("a", "l", "m0", "t"), CoordinatedInsertsInto("m")));
        Assert.Equal(2, _cluster.Query(By("local", "m")).Records.Count);
        Assert.Equal(6, VerifiedRecords());
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Balancing_splits_between_tenants_and_inserts_then_need_no_coordinator()
    {
        Build();
        string[] tenants = [.. Enumerable.Range(10, 13).Select(i => $"{i}")];
        Spread("acct/");
        foreach (var tenant in tenants)
        {
            Spread($"acct/{tenant}/");
            Spread($"acct/{tenant}/users/");
            var puts = Enumerable.Range(0, 300)
                .Select(i => Put($"acct/{tenant}/users/x{i}", User($"{i}", new string('t', 40))).Put);
            var load = new Command { Load = new() { Puts = { puts } } };
            Assert.Equal(CommandStatus.Ok, World.Run(_cluster.SendAsync($"acct/{tenant}/", load)).Status);
        }

        SetMode(BalancingMode.On);
        World.RunUntil(() => Pieces.DistinctBy(piece => piece.Group).Count() == 4 && HasFollowed(),
            2 * MovingCluster.Enough, () => World.LeaderOf(GroupId.Meta)?.Node.Balancer.Latest?.Plan.Summary ?? "");
        SetMode(BalancingMode.Paused);

        Assert.All(tenants, tenant =>
            Assert.Equal(_cluster.RangeOf($"acct/{tenant}/").Id, _cluster.RangeOf($"acct/{tenant}/~").Id));
        Assert.Equal(0, CoordinatedInsertsInto(tenants));
    }

    [Fact]
    public void Records_and_other_keys_expire()
    {
        Build();
        var lease = new GroupCommand { GrantLease = new() { TimeToLiveUs = 1_000_000 } };
        var granted = World.Run(CallTasks.AskAsync(done => _cluster.Caller().Writes.Propose(
            _cluster.RangeOf("acct/").Group, lease, World.SoonEnough, CallRetry.UntilAnswered, done))).Id;
        string[] keys = ["acct/a/users/1", "acct/a/files/1", "acct/a/users/2", "acct/a/files/2"];
        foreach (var (i, key) in keys.Index())
        {
            var put = Put(key, User(key));
            (put.Put.TtlMs, put.Put.Lease) = i < 2 ? (500UL, 0UL) : (0UL, granted);
            Assert.Equal(CommandStatus.Ok, World.Run(_cluster.SendAsync(key, put)).Status);
        }

        World.RunFor(TimeSpan.FromSeconds(5));

        Assert.All(keys, key => Assert.Null(World.Get(key)));
        Assert.Equal(0, _cluster.Count(By("local")).Count);
    }

    private void Build()
    {
        _cluster.Declare(ByTenantEmail);
        Assert.Equal(IndexState.Ready, _cluster.AwaitBuild("local").State);
    }

    private void Spread(string prefix) => World.Run(_cluster.Caller().Keyspaces.SpreadAsync(
        new SpreadPrefix { KeyspaceId = KeyspaceId.Default.Value, Prefix = Bytes(prefix) }, World.SoonEnough));

    private void Move(string key, GroupId target, string splitKey = "") =>
        Assert.Equal(HandOffPhase.Committed, _cluster.End(_cluster.Begin(key, splitKey, target)));

    private void SetMode(BalancingMode mode) =>
        World.Run(_cluster.Caller().Balancer.SetModeAsync(mode, World.SoonEnough));

    private void Balance()
    {
        SetMode(BalancingMode.On);
        World.RunUntil(HasFollowed, MovingCluster.Enough);
    }

    private bool HasFollowed() => World.Map.HandOffs.Count == 0 && IndexPiece.AllOf(World.Map, Local.Schema).TrueForAll(
        piece => Pieces.TrueForAll(range => range.Group == piece.Home || !range.Keys.Overlaps(piece.Entries)));

    private Task<CommandResult> InsertAsync(string tenant, string email)
    {
        var key = $"acct/{tenant}/users/{++_lastUser}";
        return _cluster.SendAsync(key, Put(key, User(email)));
    }

    /// <summary>Inserts one record per tenant, and returns how many have needed two-phase commit.</summary>
    private long CoordinatedInsertsInto(params string[] tenants)
    {
        _cluster.AssertOneOwner();
        var before = Coordinated;
        foreach (var tenant in tenants)
            Assert.Equal(CommandStatus.Ok, World.Run(InsertAsync(tenant, $"new{_lastUser}")).Status);
        return Coordinated - before;
    }

    private long VerifiedRecords(ReadOnlyMemory<byte> position = default)
    {
        var page = World.Run(
            _cluster.Caller().IndexVerifier.VerifyAsync(Named("local"), VerifyMode.Report, position, World.SoonEnough));
        Assert.Equal((0, 0), (page.Problems.Count, page.RecordsLeftOut));
        return page.Records + (page.Next.IsEmpty ? 0 : VerifiedRecords(page.Next));
    }
}
