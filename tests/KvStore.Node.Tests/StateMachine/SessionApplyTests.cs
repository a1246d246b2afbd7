using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>
/// Covers exactly-once semantics. A retried write either returns its original result or is refused with an unknown
/// outcome, and is never applied twice.
/// </summary>
public sealed class SessionApplyTests : IDisposable
{
    private readonly GroupHarness _group;
    private readonly SessionId _session;

    public SessionApplyTests() => _group = WithRange(out _session);

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_repeated_write_has_its_first_result_and_no_second_effect()
    {
        var first = _group.Apply(_session, 1, Increment("c", 5));
        _group.Apply(_session, 2, Increment("c", 1));
        Assert.Equal(first, _group.Apply(_session, 1, Increment("c", 5)));
        Assert.Equal("6", _group.Get("c"));
    }

    [Fact]
    public void A_repeated_swap_that_succeeded_does_not_report_a_mismatch()
    {
        var first = _group.Apply(_session, 1, Swap("k", null, "mine"));
        Assert.Equal((CommandStatus.Ok, true), (first.Status, first.Flag));
        Assert.Equal(first, _group.Apply(_session, 1, Swap("k", null, "mine")));
    }

    [Fact]
    public void A_repeated_swap_that_failed_reports_what_was_there_then()
    {
        _group.Apply(Put("k", "one"));
        var first = _group.Apply(_session, 1, Swap("k", "zero", "x"));
        _group.Apply(Put("k", "zero"));
        Assert.Equal(first, _group.Apply(_session, 1, Swap("k", "zero", "x")));
        Assert.Equal("zero", _group.Get("k"));
    }

    [Fact]
    public void A_write_repeated_within_one_entry_applies_once()
    {
        var twice = Batch(_session, 0, Sequenced(1, Increment("c", 1)), Sequenced(1, Increment("c", 1)));
        var results = _group.Apply(twice, twice);
        Assert.Single(results.Distinct());
        Assert.Equal("1", _group.Get("c"));
    }

    [Fact]
    public void What_the_client_said_it_has_is_never_applied_again()
    {
        _group.Apply(_session, 1, Increment("c", 1));
        _group.Apply(_session, 2, Increment("c", 1), lowestAwaited: 2);
        Assert.Equal(CommandStatus.SessionExpired, _group.Apply(_session, 1, Increment("c", 1)).Status);
        Assert.Equal("2", _group.Get("c"));
    }

    [Fact]
    public void A_session_that_is_not_known_applies_nothing()
    {
        Assert.Equal(CommandStatus.SessionExpired,
            _group.Apply(new SessionId(_session.Group, 999), 1, Put("k", "x")).Status);
        Assert.Equal(CommandStatus.SessionExpired,
            _group.Apply(new SessionId(new GroupId(9), _session.Index), 1, Put("k", "x")).Status);
        Assert.Empty(_group.Content());
    }

    [Fact]
    public void Sequence_0_is_a_plain_write()
    {
        _group.Apply(_session, 0, Increment("c", 1));
        _group.Apply(_session, 0, Increment("c", 1));
        Assert.Equal("2", _group.Get("c"));
    }

    [Fact]
    public void A_session_ends_by_group_time_since_its_last_write_and_only_then()
    {
        _group.Time = 999;
        _group.Apply(_session, 1, Increment("c", 1));
        _group.Time = 1998;
        Assert.Equal(CommandStatus.Ok, _group.Apply(_session, 1, Increment("c", 1)).Status);
        _group.Time = 2998;
        Assert.Equal(CommandStatus.SessionExpired, _group.Apply(_session, 1, Increment("c", 1)).Status);
        Assert.Equal(0, _group.Machine.Sessions);
        Assert.Equal("1", _group.Get("c"));
    }

    [Fact]
    public void Group_time_never_goes_back()
    {
        _group.Time = 500;
        _group.Apply(Put("k", "x"));
        _group.Time = 100;
        _group.Apply(Put("k", "y"));
        Assert.Equal(500UL, _group.Machine.GroupTimeMicroseconds);
    }

    [Fact]
    public void A_stale_epoch_neither_keeps_a_result_nor_acknowledges_nor_renews()
    {
        _group.Apply(_session, 1, Put("k", "1"));
        var stale = Batch(_session, 5, Sequenced(2, Put("k", "2")));
        stale.Route.Epoch--;
        _group.Time = 900;
        Assert.Equal(CommandStatus.EpochNotMatch, _group.Apply(stale).Single().Status);
        _group.Time = 950;
        Assert.Equal(CommandStatus.Ok, _group.Apply(_session, 2, Put("k", "2")).Status);
        Assert.Equal("2", _group.Get("k"));
    }

    [Fact]
    public void A_stale_epoch_does_not_renew_the_session()
    {
        var stale = Batch(_session, 0, Sequenced(2, Put("k", "2")));
        stale.Route.Epoch--;
        _group.Time = 900;
        _group.Apply(stale);
        _group.Time = 1000;
        _group.Apply(new EntryPayload { GroupTimeUs = _group.Time });
        Assert.Equal(0, _group.Machine.Sessions);
    }

    [Fact]
    public void A_write_is_answered_again_also_when_the_range_has_a_new_route()
    {
        // A retry is recognized by its session and sequence number before its key is checked against the range. Even a
        // key outside the range therefore returns the first result.
        var first = _group.Apply(_session, 1, Put("k", "1"));
        Assert.Equal(first, _group.Apply(_session, 1, Put("zebra", "outside")));
    }

    [Fact]
    public void Sessions_over_the_limit_go_whole_and_their_writes_are_refused()
    {
        var second =
            _group.OpenSession(1000, bytesMax: (ulong)(2 * ClientSession.SessionBytes + 2 * ClientSession.ResultBytes));
        _group.Apply(_session, 1, Increment("c", 1));
        _group.Apply(second, 1, Increment("c", 1));
        Assert.Equal(2, _group.Machine.Sessions);
        _group.Apply(second, 2, Increment("c", 1));
        Assert.Equal(1, _group.Machine.Sessions);
        Assert.Equal(CommandStatus.SessionExpired, _group.Apply(_session, 1, Increment("c", 1)).Status);
        Assert.Equal(CommandStatus.Ok, _group.Apply(second, 2, Increment("c", 1)).Status);
        Assert.Equal("3", _group.Get("c"));
    }

    [Fact]
    public void An_entry_opens_at_most_one_session()
    {
        var open = new GroupCommand { OpenSession = new OpenSession { TimeToLiveUs = 10 } };
        var results = _group.Apply(open, open);
        Assert.Equal([CommandStatus.Ok, CommandStatus.InvalidArgument], results.Select(r => r.Status));
        Assert.Equal(2, _group.Machine.Sessions);
    }

    [Fact]
    public void A_session_without_a_life_is_refused() =>
        Assert.Equal(CommandStatus.InvalidArgument,
            _group.Apply(new GroupCommand { OpenSession = new OpenSession() }).Single().Status);

    [Fact]
    public void A_sequence_that_is_far_ahead_is_refused_and_may_be_tried_later()
    {
        const ulong far = ClientSession.WindowMax + 1;
        Assert.Equal(CommandStatus.InvalidArgument, _group.Apply(_session, far, Increment("c", 1)).Status);
        Assert.Equal(CommandStatus.Ok, _group.Apply(_session, far, Increment("c", 1), lowestAwaited: far).Status);
        Assert.Equal("1", _group.Get("c"));
    }

    private static Command Sequenced(ulong sequence, Command command)
    {
        command.Sequence = sequence;
        return command;
    }
}
