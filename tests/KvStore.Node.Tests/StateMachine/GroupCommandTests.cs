using KvStore.Node.Tests.Placement;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

public sealed class GroupCommandTests : IDisposable
{
    private static readonly CommandResult Unchanged = new(CommandStatus.Ok, default);
    private static readonly CommandResult Changed = new(CommandStatus.Ok, default, Flag: true);
    private static readonly CommandResult Refused = new(CommandStatus.InvalidArgument, default);
    private readonly GroupHarness _group = new();

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_created_range_is_owned_with_the_entry_as_its_stay()
    {
        _group.Apply(new EntryPayload { GroupTimeUs = _group.Time });
        Assert.Null(_group.Machine.Owned.Find(new RangeId(RangeNumber)));
        Assert.Equal([Changed], _group.Apply(CreateRange()));
        var owned = _group.Machine.Owned.Find(new RangeId(RangeNumber))!;
        Assert.Equal(new RangeIncarnation(_group.Machine.Applied.Value), owned.Store.Incarnation);
        Assert.Equal((Epoch, new GroupId(1), KeyspaceId.Default),
            (owned.Descriptor.Epoch, owned.Descriptor.Group, owned.Descriptor.Keyspace));
    }

    [Fact]
    public void A_range_that_is_here_stays_as_it_is()
    {
        _group.Apply(CreateRange());
        _group.Apply(Put("k", "1"));
        var before = _group.Machine.Owned;
        Assert.Equal([Unchanged], _group.Apply(CreateRange()));
        Assert.Equal([Unchanged], _group.Apply(CreateRange(epoch: Epoch + 1)));
        Assert.Same(before, _group.Machine.Owned);
        Assert.Equal("1", _group.Get("k"));
    }

    [Fact]
    public void An_entry_creates_at_most_one_range_so_that_stays_are_unique()
    {
        Assert.Equal([Changed, Refused], _group.Apply(CreateRange(7, "a", "m"), CreateRange(8, "m", "z")));
        Assert.Equal([Changed], _group.Apply(CreateRange(8, "m", "z")));
        Assert.Equal([7UL, 8UL], _group.Machine.Owned.All.Select(r => r.Descriptor.Id.Value));
        Assert.Equal(2, _group.Machine.Owned.All.Select(r => r.Store.Incarnation).Distinct().Count());
    }

    [Theory]
    [InlineData("z", "a", 1, 1)]
    [InlineData("a", "a", 1, 1)]
    [InlineData("x", "", 2, 1)]
    [InlineData("x", "", 1, 0)]
    [InlineData("b", "c", 1, 1)]
    [InlineData("", "b", 1, 1)]
    [InlineData("l", "", 1, 1)]
    [InlineData("", "", 1, 1)]
    public void A_range_that_cannot_be_here_is_refused(string start, string end, ulong owner, ulong epoch)
    {
        _group.Apply(CreateRange(7, "a", "m"));
        Assert.Equal([Refused], _group.Apply(CreateRange(8, start, end, group: owner, epoch: epoch)));
        Assert.Equal([Refused], _group.Apply(new GroupCommand { CreateRange = new CreateRange() }));
    }

    [Fact]
    public void Ranges_that_only_meet_and_ranges_of_other_keyspaces_do_not_overlap()
    {
        _group.Apply(CreateRange(7, "a", "m"));
        Assert.Equal([Changed], _group.Apply(CreateRange(8, "m", "")));
        Assert.Equal([Changed], _group.Apply(CreateRange(9, "", "a")));
        Assert.Equal([Changed], _group.Apply(CreateRange(10, "", "", keyspace: 2)));
    }

    [Fact]
    public void Ranges_have_revisions_of_their_own()
    {
        _group.Apply(CreateRange(7, "a", "m"));
        _group.Apply(CreateRange(8, "m", ""));
        var other = Batch(Put("x", "1"), Put("y", "2"));
        other.Route.RangeId = 8;
        var results = _group.Apply(Batch(Put("k", "1")), other, Batch(Put("k", "2")));
        Assert.Equal([1UL, 1UL, 2UL, 2UL], results.Select(r => r.Revision.Value));
    }

    [Fact]
    public void Compaction_moves_only_up_and_only_over_what_is_there()
    {
        _group.Apply(CreateRange());
        _group.Apply(Batch(Put("k", "1"), Put("k", "2"), Put("k", "3")));
        Assert.Equal(new CommandResult(CommandStatus.InvalidArgument, new Revision(3)),
            _group.Apply(Compact(4)).Single());
        Assert.Equal(new CommandResult(CommandStatus.Ok, new Revision(3), Flag: true),
            _group.Apply(Compact(2)).Single());
        Assert.Equal(new CommandResult(CommandStatus.Ok, new Revision(3)), _group.Apply(Compact(2)).Single());
        Assert.Equal(new Revision(2), _group.Store.CompactRevision);
        Assert.Throws<CompactedException>(() => _group.Store.TryGet("k"u8, new Revision(1), out _));
        Assert.True(_group.Store.TryGet("k"u8, new Revision(2), out _));
        Assert.Equal(CommandStatus.EpochNotMatch, _group.Apply(Compact(3, epoch: Epoch + 1)).Single().Status);
        Assert.Equal(new Revision(2), _group.Store.CompactRevision);
    }

    [Fact]
    public void The_first_map_wins()
    {
        using var meta = new GroupHarness(0);
        var first = InitialClusterMap.Build(InitialClusterMapTests.Options(3).Founding);
        var second = InitialClusterMap.Build(InitialClusterMapTests.Options(3).Founding with { DataGroups = 2 });
        Assert.Null(meta.Machine.Map);
        Assert.Equal([Changed, Unchanged], meta.Apply(Initialize(first), Initialize(second)));
        var map = meta.Machine.Map!;
        Assert.Equal((1UL, 5), (map.Revision, map.Groups.Count));
        Assert.Equal([Unchanged], meta.Apply(Initialize(second)));
        Assert.Same(map, meta.Machine.Map);
    }

    [Fact]
    public void A_map_is_refused_outside_the_meta_group_and_when_it_contradicts_itself()
    {
        var command = InitialClusterMap.Build(InitialClusterMapTests.Options(3).Founding);
        Assert.Equal([Refused], _group.Apply(Initialize(command)));
        using var meta = new GroupHarness(0);
        var broken = command.Clone();
        broken.Ranges.RemoveAt(0);
        Assert.Equal([Refused], meta.Apply(Initialize(broken)));
        Assert.Null(meta.Machine.Map);
        Assert.Equal([Changed], meta.Apply(Initialize(command)));
    }

    [Fact]
    public void A_comparison_notes_the_hash_after_its_entry()
    {
        Assert.Null(_group.Machine.Compared);
        _group.Apply(new GroupCommand { CompareHash = new CompareHash() }, CreateRange());
        var point = new HashAtIndex(_group.Machine.Applied, _group.Machine.Hash);
        Assert.Equal(point, _group.Machine.Compared);
        _group.Apply(Put("k", "1"));
        Assert.Equal(point, _group.Machine.Compared);
        Assert.NotEqual(point.Hash, _group.Machine.Hash);
    }

    private static GroupCommand Initialize(InitializeCluster command) => new() { InitializeCluster = command };

    private static GroupCommand Compact(ulong revision, ulong epoch = Epoch) =>
        new() { CompactRange = new CompactRange { RangeId = RangeNumber, Epoch = epoch, Revision = revision } };

    [Fact]
    public void All_numbers_start_above_those_of_another_cluster_also_after_a_restart()
    {
        const ulong Above = 1_000_000_000_000;
        _group.Apply(CreateRange());
        _group.Apply(Put("k", "1"));
        Assert.Equal([Refused],
            _group.Apply(new GroupCommand { StartAbove = new StartAbove { LeaseNumber = 1UL << 43 } }));
        var start = new GroupCommand { StartAbove = new StartAbove { Number = Above, LeaseNumber = 1000 } };
        Assert.Equal([Changed], _group.Apply(start));
        Check();
        _group.CrashAndRecover();
        Check();
        _group.Checkpoint();
        _group.CrashAndRecover();
        Check();

        void Check()
        {
            Assert.Equal(new Revision(Above), _group.Store.CompactRevision);
            Assert.Equal("1", _group.Get("k"));
            var state = _group.Machine.CaptureState();
            Assert.Equal((Above, Above, 1000UL, Above),
                (state.Ranges.Single().Revision, state.LastFencingToken, state.LeaseNumber, state.SessionBase));
        }
    }

    [Fact]
    public void Sessions_are_counted_from_there_on()
    {
        _group.Apply(new GroupCommand { StartAbove = new StartAbove { Number = 5000 } });
        var opened = _group.Apply(new GroupCommand { OpenSession = new OpenSession { TimeToLiveUs = 1000 } }).Single();
        Assert.Equal(5000 + (long)_group.Machine.Applied.Value, opened.Number);
    }

    [Fact]
    public void A_put_may_say_which_version_the_key_has_afterwards()
    {
        _group.Apply(CreateRange());
        var put = Put("k", "1");
        put.Put.Version = 7;
        _group.Apply(put);
        Assert.Equal(["k=1 1/1/7"], _group.Content());
        _group.Apply(Put("k", "2"));
        Assert.Equal(["k=2 1/2/8"], _group.Content());
    }
}
