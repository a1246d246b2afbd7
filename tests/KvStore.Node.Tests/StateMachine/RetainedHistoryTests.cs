using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

public sealed class RetainedHistoryTests : IDisposable
{
    private readonly GroupHarness _group = WithRange(out _);

    public RetainedHistoryTests() => Hold(new HoldHistory { Begin = true });

    private RetainedHistory Held => _group.Machine.Owned.Find(new RangeId(RangeNumber))!.Held;

    public void Dispose() => _group.Dispose();

    [Fact]
    public void No_write_passes_for_older_than_it_is_also_after_a_restart()
    {
        // Each argument is the timestamp of one write, in seconds. A 0 stands for a leader that does not yet know of
        // the retention hold and so records no timestamp. The 12 stands for a leader whose clock is behind.
        Write(0, 10, 10, 0, 0, 14, 12, 15);
        _group.Checkpoint();
        _group.CrashAndRecover();
        Assert.Equal([10UL, 10, 10, 14, 14, 14, 14, 15],
            Enumerable.Range(1, 8).Select(revision => Held.SecondOf(new Revision((ulong)revision))));
    }

    [Fact]
    public void Compaction_stops_at_what_is_saved_and_a_late_command_takes_nothing_back()
    {
        Write(1, 2, 3, 4);
        Hold(new HoldHistory { SavedRevision = 2 });
        Hold(new HoldHistory { SavedRevision = 1 });
        Hold(new HoldHistory { Begin = true });
        _group.Apply(Compact(4));
        Assert.Equal(new Revision(2), _group.Store.CompactRevision);
    }

    [Fact]
    public void One_who_was_replaced_or_has_another_log_moves_nothing()
    {
        Write(1);
        Hold(new HoldHistory { Run = 2 });
        Assert.Equal(Refused(HoldRefusal.Replaced), Hold(new HoldHistory { Run = 1, SavedRevision = 1 }));
        Assert.Equal(Refused(HoldRefusal.Unknown), Hold(new HoldHistory { Run = 2, Log = 1, SavedRevision = 1 }));
        Assert.Equal(CommandStatus.InvalidArgument, Hold(new HoldHistory { Run = 2, SavedRevision = 2 }).Status);
        Assert.Equal(Revision.Zero, Held.Floor);
    }

    [Fact]
    public void Only_holds_whose_history_goes_are_lost()
    {
        Write(1, 2);
        Hold(new HoldHistory { Name = "later", Begin = true });
        var compact = Compact(2);
        compact.CompactRange.BeyondHolds = true;
        _group.Apply(compact);
        Assert.Equal(Refused(HoldRefusal.Lost), Hold(new HoldHistory()));
        Assert.Equal(CommandStatus.Ok, Hold(new HoldHistory { Name = "later" }).Status);
        _group.Apply(new GroupCommand { StartAbove = new StartAbove { Number = 100 } });
        Assert.Equal(Refused(HoldRefusal.Lost), Hold(new HoldHistory { Name = "later" }));
    }

    [Fact]
    public void Holds_and_seconds_have_limits()
    {
        var held = Held;
        for (var second = 1UL; second <= RetainedHistory.MarksMax; second++) held = held.Dated(second, new(second));
        Assert.False(held.Holds.Single().IsLost);
        Assert.True(held.Dated(ulong.MaxValue, new(ulong.MaxValue)).Holds.Single().IsLost);
        for (var i = 1; i < RetainedHistory.HoldsMax; i++) Hold(new HoldHistory { Name = $"{i}", Begin = true });
        Assert.Equal(Refused(HoldRefusal.TooMany), Hold(new HoldHistory { Name = "more", Begin = true }));
    }

    private static CommandResult Refused(HoldRefusal why) =>
        new(CommandStatus.FailedPrecondition, default, Number: (long)why);

    private static GroupCommand Compact(ulong revision) =>
        new() { CompactRange = new CompactRange { RangeId = RangeNumber, Epoch = Epoch, Revision = revision } };

    private void Write(params ulong[] seconds)
    {
        foreach (var second in seconds)
            _group.Apply(new EntryPayload { UnixSecond = second, Ranges = { Batch(Put("k", "v")) } });
    }

    private CommandResult Hold(HoldHistory hold)
    {
        hold.Route = new Route { RangeId = RangeNumber, Epoch = Epoch };
        return _group.Apply(new GroupCommand { HoldHistory = hold }).Single();
    }
}
