using System.Text;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Locks;

public sealed class LockTableTests
{
    private readonly HashSet<ulong> _dead = [];
    private readonly LockTable _table;
    private ulong _index = 10;

    public LockTableTests() => _table = new LockTable(new StateHasher(0), lease => !_dead.Contains(lease), _ => false);

    private LogIndex Next => new(++_index);

    private CommandResult Acquire(string name, ulong lease, LockWaiting waiting = LockWaiting.Queue,
        string value = "") =>
        _table.Acquire(name, lease, Encoding.UTF8.GetBytes(value), waiting, Next);

    private static CommandResult Holds(ulong token) => new(CommandStatus.Ok, default, Flag: true, Number: (long)token);
    private static CommandResult Waits(long place) => new(CommandStatus.Ok, default, Number: place);
    private static readonly CommandResult Nothing = new(CommandStatus.Ok, default);
    private static readonly CommandResult Done = new(CommandStatus.Ok, default, Flag: true);

    private IEnumerable<(LockEventKind Kind, ulong Lease, ulong Token)> Events()
    {
        var events = _table.Events.Select(e => (e.Kind, e.Lease, e.Token)).ToList();
        _table.ForgetEvents();
        return events;
    }

    [Fact]
    public void A_free_lock_is_granted_at_once_with_a_token_of_the_entrys_index() =>
        Assert.Equal(Holds(11), Acquire("a", 1));

    [Fact]
    public void Others_wait_in_order_of_arrival_and_are_woken_one_at_a_time()
    {
        Acquire("a", 1);
        Assert.Equal(Waits(1), Acquire("a", 2));
        Assert.Equal(Waits(2), Acquire("a", 3));
        Events();
        Assert.Equal(Done, _table.Release("a", 11, Next));
        Assert.Equal([(LockEventKind.Changed, 1UL, 11UL), (LockEventKind.Granted, 2UL, 14UL)], Events());
        Assert.Equal(Waits(1), _table.ResultFor("a", 3));
    }

    [Fact]
    public void Who_asks_again_finds_its_grant_or_its_place()
    {
        Assert.Equal(Holds(11), Acquire("a", 1));
        Assert.Equal(Holds(11), Acquire("a", 1));
        Acquire("a", 2);
        Acquire("a", 3);
        Assert.Equal(Waits(2), Acquire("a", 3));
        Assert.Equal(2, _table.Find("a")!.WaitingCount);
    }

    [Fact]
    public void Who_would_not_wait_does_not_stand_in_the_queue()
    {
        Acquire("a", 1);
        Assert.Equal(Nothing, Acquire("a", 2, LockWaiting.OnlyIfFree));
        Assert.Null(_table.ResultFor("a", 2));
    }

    [Fact]
    public void Tokens_grow_over_release_and_forgetting_and_within_one_entry()
    {
        var entry = new LogIndex(20);
        var tokens = new List<long>();
        for (var i = 0; i < 3; i++)
        {
            tokens.Add(_table.Acquire("a", 1, default, LockWaiting.Queue, entry).Number);
            _table.Release("a", (ulong)tokens[^1], entry);
            Assert.Equal(0, _table.Count);
        }
        tokens.Add(_table.Acquire("a", 1, default, LockWaiting.Queue, entry.Next).Number);
        Assert.Equal([20, 21, 22, 23], tokens);
    }

    [Fact]
    public void Release_is_the_holders_alone_and_once_for_a_token()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        Assert.Equal(new CommandResult(CommandStatus.LockNotFound, default), _table.Release("a", 99, Next));
        Assert.Equal(Done, _table.Release("a", 11, Next));
        Assert.Equal(Nothing, _table.Release("a", 11, Next));
        Assert.True(_table.ResultFor("a", 2)!.Value.Flag);
    }

    [Fact]
    public void The_end_of_the_holders_lease_releases()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        _table.LeaseEnded(1, Next);
        Assert.Equal(Holds(13), _table.ResultFor("a", 2));
    }

    [Fact]
    public void A_waiter_whose_lease_ended_is_gone_and_never_woken()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        Acquire("a", 3);
        Events();
        _table.LeaseEnded(2, Next);
        Assert.Equal([(LockEventKind.Dropped, 2UL, 0UL)], Events());
        _table.Release("a", 11, Next);
        Assert.True(_table.ResultFor("a", 3)!.Value.Flag);
    }

    [Fact]
    public void A_waiter_whose_lease_is_past_its_deadline_is_passed_over_before_the_entry_that_ends_it()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        Acquire("a", 3);
        _dead.Add(2);
        _table.Release("a", 11, Next);
        Assert.Null(_table.ResultFor("a", 2));
        Assert.True(_table.ResultFor("a", 3)!.Value.Flag);
    }

    [Fact]
    public void A_lease_that_ends_gets_none_of_the_locks_that_it_waits_for()
    {
        Acquire("a", 1);
        Acquire("b", 2);
        Acquire("b", 1);
        Acquire("a", 2);
        _table.LeaseEnded(1, Next);
        Assert.True(_table.ResultFor("a", 2)!.Value.Flag);
        Assert.True(_table.ResultFor("b", 2)!.Value.Flag);
        _table.LeaseEnded(2, Next);
        Assert.Equal((0, 0L), (_table.Count, _table.Bytes));
    }

    [Fact]
    public void Withdrawing_takes_a_waiter_out_and_leaves_a_holder()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        Assert.Equal(Done, _table.Withdraw("a", 2, Next));
        Assert.Null(_table.ResultFor("a", 2));
        Assert.Equal(new CommandResult(CommandStatus.Ok, default, Number: 11), _table.Withdraw("a", 1, Next));
        Assert.Equal(Nothing, _table.Withdraw("a", 7, Next));
        Assert.Equal(Nothing, _table.Withdraw("b", 7, Next));
    }

    [Fact]
    public void The_next_token_waits_until_every_registered_group_has_confirmed()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        Assert.Equal(Done, _table.Register("a", 11, new GroupId(5)));
        Assert.Equal(Nothing, _table.Register("a", 11, new GroupId(5)));
        Assert.Equal(Done, _table.Register("a", 11, new GroupId(3)));
        _table.Release("a", 11, Next);
        _table.Publish();
        Assert.Equal([new PendingRemoval("a", 11, new GroupId(3)), new PendingRemoval("a", 11, new GroupId(5))],
            _table.Removals);
        Assert.Equal(Waits(1), _table.ResultFor("a", 2));
        Assert.Equal(Done, _table.ConfirmRemoval("a", 11, new GroupId(5), Next));
        Assert.Equal(Nothing, _table.ConfirmRemoval("a", 11, new GroupId(5), Next));
        Assert.Equal(Waits(1), _table.ResultFor("a", 2));
        Assert.Equal(Done, _table.ConfirmRemoval("a", 11, new GroupId(3), Next));
        Assert.True(_table.ResultFor("a", 2)!.Value.Flag);
        _table.Publish();
        Assert.Empty(_table.Removals);
    }

    [Fact]
    public void A_lock_whose_token_is_still_accepted_somewhere_is_not_free_though_nobody_holds_it()
    {
        Acquire("a", 1);
        _table.Register("a", 11, new GroupId(5));
        _table.Release("a", 11, Next);
        Assert.Equal(Nothing, Acquire("a", 2, LockWaiting.OnlyIfFree));
        Assert.Equal(Waits(1), Acquire("a", 2));
        _table.ConfirmRemoval("a", 11, new GroupId(5), Next);
        Assert.True(_table.ResultFor("a", 2)!.Value.Flag);
    }

    [Fact]
    public void A_confirmation_of_an_earlier_token_does_not_count_for_a_later_one()
    {
        Acquire("a", 1);
        _table.Register("a", 11, new GroupId(5));
        _table.Release("a", 11, Next);
        _table.ConfirmRemoval("a", 11, new GroupId(5), Next);
        var second = (ulong)Acquire("a", 2).Number;
        _table.Register("a", second, new GroupId(5));
        Assert.Equal(Nothing, _table.ConfirmRemoval("a", 11, new GroupId(5), Next));
        _table.Release("a", second, Next);
        Assert.Equal(Nothing, _table.ConfirmRemoval("a", 11, new GroupId(5), Next));
        Assert.Equal(Waits(1), Acquire("a", 3));
    }

    [Fact]
    public void Only_the_holders_token_is_registered_and_accepted()
    {
        Acquire("a", 1);
        Acquire("a", 2);
        _table.Release("a", 11, Next);
        var token = (ulong)_table.ResultFor("a", 2)!.Value.Number;
        Assert.Equal(CommandStatus.Fenced, _table.Register("a", 11, new GroupId(5)).Status);
        Assert.Equal(CommandStatus.Fenced, _table.Check("a", 11));
        Assert.Equal(CommandStatus.LockNotFound, _table.Register("a", token + 1, new GroupId(5)).Status);
        Assert.Equal(CommandStatus.LockNotFound, _table.Check("never", token + 1));
        Assert.Equal(CommandStatus.LockNotFound, _table.Check("a", 0));
        Assert.Equal(CommandStatus.Ok, _table.Check("a", token));
        Assert.Equal(CommandStatus.Fenced, _table.Check("b", token));
    }

    [Fact]
    public void The_holder_alone_replaces_its_value()
    {
        Acquire("a", 1, value: "x");
        Assert.Equal(Done, _table.Proclaim("a", 11, 0, "yy"u8.ToArray()));
        Assert.Equal(("yy", 1UL),
            (Encoding.UTF8.GetString(_table.Find("a")!.Holder!.Value.Span), _table.Find("a")!.Proclaimed));
        _table.Release("a", 11, Next);
        Assert.Equal(CommandStatus.Fenced, _table.Proclaim("a", 11, 0, default).Status);
        Assert.Equal(CommandStatus.InvalidArgument,
            _table.Proclaim("a", 11, 0, new byte[LockLimits.ValueBytesMax + 1]).Status);
    }

    [Fact]
    public void A_proclamation_that_comes_again_behind_a_later_one_changes_nothing()
    {
        Acquire("a", 1, value: "x");
        Assert.Equal(Done, _table.Proclaim("a", 11, 1, "first"u8.ToArray()));
        Assert.Equal(Done, _table.Proclaim("a", 11, 2, "second"u8.ToArray()));
        Assert.Equal(Done with { Flag = false }, _table.Proclaim("a", 11, 1, "first"u8.ToArray()));
        Assert.Equal(Done with { Flag = false }, _table.Proclaim("a", 11, 2, "second"u8.ToArray()));
        Assert.Equal(("second", 2UL),
            (Encoding.UTF8.GetString(_table.Find("a")!.Holder!.Value.Span), _table.Find("a")!.Proclaimed));
        Assert.Equal(Done, _table.Proclaim("a", 11, 5, "fifth"u8.ToArray()));
        Assert.Equal(("fifth", 5UL),
            (Encoding.UTF8.GetString(_table.Find("a")!.Holder!.Value.Span), _table.Find("a")!.Proclaimed));
    }

    [Fact]
    public void Names_values_and_queues_have_limits()
    {
        Assert.Equal(CommandStatus.InvalidArgument, Acquire("", 1).Status);
        Assert.Equal(CommandStatus.InvalidArgument,
            Acquire(new string('é', LockLimits.NameBytesMax / 2 + 1), 1).Status);
        Assert.Equal(CommandStatus.InvalidArgument,
            Acquire("a", 1, value: new string('v', LockLimits.ValueBytesMax + 1)).Status);
        for (var lease = 0UL; lease <= LockLimits.WaitingMax;
             lease++)
            Assert.Equal(CommandStatus.Ok, Acquire("a", lease).Status);
        Assert.Equal(CommandStatus.ResourceExhausted, Acquire("a", 1_000_000).Status);
        Assert.Equal(CommandStatus.Ok, Acquire("a", 5).Status);
    }

    [Fact]
    public void All_locks_together_have_a_limit()
    {
        var lease = 0UL;
        var value = new byte[LockLimits.ValueBytesMax];
        while (_table.Acquire($"lock {lease}", ++lease, value, LockWaiting.Queue, Next).Status == CommandStatus.Ok)
            Assert.True(lease < 20_000);
        Assert.InRange(_table.Bytes, LockLimits.TableBytesMax, LockLimits.TableBytesMax + 2 * LockLimits.ValueBytesMax);
        _table.LeaseEnded(1, Next);
        Assert.Equal(CommandStatus.Ok, Acquire("another", 1).Status);
    }
}
