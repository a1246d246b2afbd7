using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using Revision = KvStore.Storage.Engine.Revision;

namespace KvStore.Node.Tests.StateMachine.CrossRange;

/// <summary>
/// Tests that all writes of a cross-range transaction get the same timestamp, and that this timestamp is never earlier
/// than any write that the transaction depends on.
/// </summary>
public sealed class TransactionDateTests : IDisposable
{
    private readonly GroupSet _set = new(("", 1), ("g", 1), ("n", 2));

    public TransactionDateTests()
    {
        Hold("a");
        Hold("z");
    }

    public void Dispose() => _set.Dispose();

    [Fact]
    public void A_transaction_has_the_greatest_second_that_it_saw_although_it_finishes_later()
    {
        WriteAt(50, "y");
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), Txn.Put("z", "1")), second: 10);
        var decided = attempt.Decide(second: 11);
        WriteAt(60, "y");
        var held = Hold("z", second: 61);
        Assert.Equal((61, 50UL), (held.Number, RetentionHoldCommands.CoveredSecond(held)));
        attempt.Finish(decided);
        WriteAt(40, "y");
        _set[2].Checkpoint();
        _set[2].CrashAndRecover();
        Assert.Equal([50UL], Seconds("a"));
        Assert.Equal([50UL, 60, 50, 61], Seconds("z"));
        Assert.Equal(50UL, _set.OwnerOf("z").Held.EarliestSecond(new Revision(1), new Revision(4)));
        Assert.Equal(50UL, _set.OwnerOf("z").Held.TransactionSecond);
        Assert.Equal(62UL, RetentionHoldCommands.CoveredSecond(Hold("z", second: 62)));
    }

    [Fact]
    public void A_range_that_was_only_read_dates_its_later_writes_after_the_transaction()
    {
        var attempt = _set.Prepare(Txn.Of(Txn.Put("a", "1"), Txn.Get("z")), second: 10);
        WriteAt(70, "b");
        attempt.Finish(attempt.Decide(second: 10));
        WriteAt(12, "z");
        Assert.Equal([70UL, 70], Seconds("a"));
        Assert.Equal([70UL], Seconds("z"));
    }

    [Fact]
    public void Two_ranges_of_one_group_share_a_second_although_one_hold_began_later()
    {
        WriteAt(50, "a");
        Hold("h");
        var transaction = Txn.Of(Txn.Put("a", "1"), Txn.Put("h", "1"));
        transaction.AcrossRanges = true;
        WriteAt(20, "a", Txn.Command(transaction));
        Assert.Equal([50UL, 50], Seconds("a"));
        Assert.Equal([50UL], Seconds("h"));
    }

    private IEnumerable<ulong> Seconds(string key)
    {
        var range = _set.OwnerOf(key);
        return Enumerable.Range(1, (int)range.Store.Revision.Value)
            .Select(revision => range.Held.SecondOf(new Revision((ulong)revision)));
    }

    private CommandResult Hold(string key, ulong second = 0) => Apply(key, new EntryPayload
    {
        UnixSecond = second,
        GroupCommands = { new GroupCommand { HoldHistory = new() { Route = _set.RouteOf(key), Begin = true } } },
    });

    private void WriteAt(ulong second, string key, Command? command = null) => Apply(key, new EntryPayload
    {
        UnixSecond = second,
        Ranges = { new RangeCommands { Route = _set.RouteOf(key), Commands = { command ?? Put(key, "0") } } },
    });

    private CommandResult Apply(string key, EntryPayload payload)
    {
        var result = _set[_set.RangeOf(key).Group.Value].Apply(payload).Single();
        Assert.Equal(CommandStatus.Ok, result.Status);
        return result;
    }
}
