using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>Tests how the state machine applies the steps of a migration from etcd.</summary>
public sealed class MigrationTests : IDisposable
{
    private const ulong Second = 1_000_000, Etcd = 2, NegativeLease = ulong.MaxValue - 4;
    private readonly GroupHarness _group = new();
    private ulong _migration;

    public MigrationTests() => Apply(CreateRange(start: "", end: "", keyspace: Etcd));

    private OwnedRange Range => _group.Machine.Owned.Find(new RangeId(RangeNumber))!;

    public void Dispose() => _group.Dispose();

    /// <summary>
    /// Loaders with different batch sizes resend and overtake each other's batches, as they do when a migration is
    /// killed and restarted.
    /// </summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Repeated_and_interleaved_loads_survive_checkpoints_and_snapshots(int seed)
    {
        var random = new Random(seed);
        LoadedRecord[] records =
        [
            Record("a", 5, create: 2, version: 3), Record("b", 5, lease: 9), Record("c", 5), Record("d", 40),
            Deletion("a", 51), Deletion("b", 51), Deletion("c", 51), Record("c", 52), Deletion("c", 52),
            Record("d", 53, create: 40, version: 2, lease: NegativeLease), Record("e", 53),
        ];
        Begin(baseRevision: 50);
        var positions = new int[3];
        while (positions.Min() < records.Length)
        {
            var loader = random.Next(positions.Length);
            var (from, to) = (positions[loader], Math.Min(records.Length, positions[loader] + 1 + random.Next(3)));
            if (from == to) continue;
            var first = records[from].ModRevision;
            var load = new LoadRecords
            {
                After = from == 0 ? 1 : first - 1, Records = { records[from..to] },
                Skip = (ulong)records[..from].Count(record => record.ModRevision == first),
                Through = to == records.Length ? 53 : records[to].ModRevision - 1,
            };
            Assert.Null(Refusal(new() { Load = load }));
            if (random.Next(4) > 0) positions[loader] = to;
            if (random.Next(3) == 0) _group.Checkpoint();
            var hash = _group.Machine.Hash;
            if (random.Next(2) == 0) _group.CrashAndRecover();
            else _group.InstallOwnSnapshot();
            Assert.Equal(hash, _group.Machine.Hash);
        }
        Assert.Null(Complete(53, NegativeLease));
        _group.InstallOwnSnapshot();
        Assert.Equal(["d=v 40/53/2", "e=v 53/53/1"], _group.Content());
        using var atBase = _group.Store.Snapshot(new(50));
        Assert.Equal(4, atBase.Count([], []));
        Assert.Equal((50UL, 53UL), (Range.Store.CompactRevision.Value, Range.Store.Revision.Value));
        Assert.Equal(54UL, _group.Apply(Put("f", "1")).Revision.Value);
    }

    [Fact]
    public void Nothing_expires_and_no_client_writes_until_the_leases_are_granted_with_their_full_ttl()
    {
        Begin(baseRevision: 2);
        Load(after: 1, through: 2, Record("a", 2, lease: 9));
        Assert.Equal(CommandStatus.FailedPrecondition, _group.Apply(Put("b", "1")).Status);
        _group.Time = 1_000 * Second;
        Apply(new() { AdvanceLeases = new() });
        Assert.Contains("lease 9", Complete(2));
        Assert.Contains("not at revision 3", Complete(3, 9));
        Assert.Null(Complete(2, 9));
        Assert.Null(Complete(2, 9));
        Assert.Equal((1UL, 2UL), (Range.Store.CompactRevision.Value, Range.RequestedCompaction.Value));
        Assert.Equal(1_010 * Second, _group.Machine.Leases.Find(new LeaseId(9))!.Deadline);
        _group.Time = 1_010 * Second;
        Apply(new() { AdvanceLeases = new() });
        Assert.Empty(_group.Content());
        Assert.Contains("already been completed", Refusal(new() { Abandon = new() }));
    }

    [Fact]
    public void A_client_cannot_compact_the_history_that_is_being_copied()
    {
        Begin(baseRevision: 1);
        Load(after: 1, through: 3, Record("a", 2), Record("b", 3));
        var compact = new CompactRange { RangeId = RangeNumber, Epoch = Epoch, Revision = 3, Requested = true };
        Assert.Equal(CommandStatus.FailedPrecondition, Apply(new() { CompactRange = compact }).Status);
        Assert.Equal(0UL, Range.RequestedCompaction.Value);
    }

    [Fact]
    public void A_load_after_a_gap_or_out_of_order_changes_nothing()
    {
        Begin(baseRevision: 1);
        Assert.Contains("missing", Load(after: 2, through: 3, Record("a", 3)));
        var skipping = new LoadRecords { After = 1, Skip = 1, Records = { Record("a", 2) }, Through = 2 };
        Assert.Contains("missing", Refusal(new() { Load = skipping }));
        Assert.Contains("not in order", Load(after: 1, through: 3, Record("a", 3), Record("b", 2)));
        Assert.Contains("not in order", Load(after: 1, through: 2, Record("a", 4)));
        Assert.Contains("created", Load(after: 1, through: 2, Record("a", 2, create: 3)));
        Assert.Equal(1UL, Range.Store.Revision.Value);
    }

    [Fact]
    public void Only_a_keyspace_without_keys_and_leases_is_accepted_and_it_returns_to_revision_1()
    {
        var begin = new Migrate { Begin = new() { Source = "s", BaseRevision = 1 } };
        _group.Apply(Put("a", "1"));
        Assert.Contains("1 keys", Refusal(begin));
        _group.Apply(Delete("a"));
        Apply(new() { GrantLease = new() { KeyspaceId = Etcd, Lease = 5, TimeToLiveUs = Second } });
        Assert.Contains("1 leases", Refusal(begin));
        Apply(new() { RevokeLease = new() { KeyspaceId = Etcd, Lease = 5 } });
        Begin(baseRevision: 1);
        Assert.Equal(1UL, Range.Store.Revision.Value);
    }

    [Fact]
    public void An_abandoned_migration_leaves_nothing_and_its_late_loads_do_not_reach_the_next_one()
    {
        Begin(baseRevision: 9);
        Load(after: 1, through: 9, Record("a", 9, lease: 4));
        _group.Checkpoint();
        var abandoned = _migration;
        Assert.Null(Refusal(new() { Abandon = new() }));
        _group.CrashAndRecover();
        Assert.Equal((false, 1UL, 0L), (Range.IsMigrating, Range.Store.Revision.Value, Range.Store.Keys));
        Begin(baseRevision: 9);
        _migration = abandoned;
        Assert.Contains("abandoned", Load(after: 1, through: 9, Record("a", 9)));
        Assert.Null(Refusal(new() { Abandon = new() }));
        Assert.True(Range.IsMigrating);
    }

    [Fact]
    public void After_a_recovery_has_raised_the_revision_the_migration_can_only_be_abandoned()
    {
        Begin(baseRevision: 1);
        Apply(new() { StartAbove = new() { Number = 1_000 } });
        Assert.Contains("a recovery or a restore", Load(after: 1, through: 2, Record("a", 2)));
        Assert.Null(Refusal(new() { Abandon = new() }));
        Assert.False(Range.IsMigrating);
    }

    [Fact]
    public void A_lease_id_that_another_keyspace_of_the_group_uses_is_refused()
    {
        Apply(new() { GrantLease = new() { Lease = 9, TimeToLiveUs = Second } });
        Begin(baseRevision: 1);
        Assert.Contains("lease 9 is already in use", Complete(1, 9));
    }

    private static LoadedRecord Record(string key, ulong revision, ulong create = 0, ulong version = 1,
        ulong lease = 0) => new()
        {
            Key = Bytes(key), Value = Bytes("v"), ModRevision = revision,
            CreateRevision = create == 0 ? revision : create, Version = version, Lease = lease,
        };

    private static LoadedRecord Deletion(string key, ulong revision) =>
        new() { Key = Bytes(key), ModRevision = revision };

    private void Begin(ulong baseRevision)
    {
        Assert.Null(Refusal(new() { Begin = new() { Source = "s", BaseRevision = baseRevision } }));
        _migration = _group.Machine.Applied.Value;
    }

    private string? Load(ulong after, ulong through, params LoadedRecord[] records) =>
        Refusal(new() { Load = new() { After = after, Through = through, Records = { records } } });

    private string? Complete(ulong revision, params ulong[] leases) => Refusal(new()
    {
        Complete = new()
        {
            Revision = revision,
            Leases = { leases.Select(lease => new LoadedLease { Lease = lease, TimeToLiveUs = 10 * Second }) },
        },
    });

    private string? Refusal(Migrate step)
    {
        (step.RangeId, step.Epoch, step.Migration) = (RangeNumber, Epoch, _migration);
        var result = Apply(new() { Migrate = step });
        return result.Status == CommandStatus.Ok ? null : result.DescribeRefusal();
    }

    private CommandResult Apply(GroupCommand command) => _group
        .Apply(new EntryPayload { GroupTimeUs = _group.Time, ClusterVersion = 3, GroupCommands = { command } })
        .Single();
}
