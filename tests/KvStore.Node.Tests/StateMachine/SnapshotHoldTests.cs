using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

public sealed class SnapshotHoldTests : IDisposable
{
    private readonly GroupHarness _group = WithRange(out _);

    public SnapshotHoldTests()
    {
        _group.Apply(Put("k", "1"));
        Hold(id: 1, timeToLive: 100);
        _group.Apply(Batch(Put("k", "2"), Put("k", "3"), Put("k", "4")));
    }

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_renewed_hold_keeps_its_revision_across_a_restart_until_it_expires()
    {
        _group.Time = 90;
        Hold(id: 1, timeToLive: 100);
        _group.Checkpoint();
        _group.CrashAndRecover();
        _group.Time = 189;
        Assert.Equal(1UL, Compact(4));
        _group.Time = 190;
        Assert.Equal(4UL, Compact(4));
        Assert.Empty(_group.Machine.CaptureState().Ranges.Single().SnapshotHolds);
    }

    [Fact]
    public void Releasing_it_leaves_the_hold_of_a_continuous_backup()
    {
        var route = new Route { RangeId = RangeNumber, Epoch = Epoch };
        _group.Apply(new GroupCommand { HoldHistory = new HoldHistory { Route = route, Begin = true } });
        _group.Apply(Put("k", "5"));
        Assert.Equal(1UL, Compact(5));
        Hold(id: 1, timeToLive: 0);
        Assert.Equal(4UL, Compact(5));
    }

    [Fact]
    public void The_leader_can_compact_beyond_it() => Assert.Equal(2UL, Compact(2, beyondHolds: true));

    [Fact]
    public void Only_live_holds_count_against_the_limit()
    {
        Assert.Equal(CommandStatus.Ok, Hold(id: 2, timeToLive: 200));
        Assert.Equal(CommandStatus.FailedPrecondition, Hold(id: 3, timeToLive: 200));
        Assert.Equal(CommandStatus.Ok, Hold(id: 2, timeToLive: 200));
        _group.Time = 100;
        Assert.Equal(CommandStatus.Ok, Hold(id: 3, timeToLive: 200));
    }

    private CommandStatus Hold(ulong id, ulong timeToLive) => _group.Apply(new GroupCommand
    {
        HoldSnapshot = new HoldSnapshot
        {
            Route = new Route { RangeId = RangeNumber, Epoch = Epoch }, Id = id, TimeToLiveUs = timeToLive,
            HoldsMax = 2,
        },
    }).Single().Status;

    private ulong Compact(ulong revision, bool beyondHolds = false)
    {
        _group.Apply(new GroupCommand
        {
            CompactRange = new CompactRange
            {
                RangeId = RangeNumber, Epoch = Epoch, Revision = revision, BeyondHolds = beyondHolds,
            },
        });
        return _group.Store.CompactRevision.Value;
    }
}
