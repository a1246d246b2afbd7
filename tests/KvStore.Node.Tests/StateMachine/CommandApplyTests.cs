using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>Covers the effect of each command on a range, and its result.</summary>
public sealed class CommandApplyTests : IDisposable
{
    private readonly GroupHarness _group = WithRange(out _);

    public void Dispose() => _group.Dispose();

    [Fact]
    public void Put_stores_and_counts_one_revision()
    {
        Assert.Equal(Ok(1), _group.Apply(Put("k", "one")));
        Assert.Equal(Ok(2), _group.Apply(Put("k", "two")));
        Assert.Equal("two", _group.Get("k"));
        Assert.Equal(["k=two 1/2/2"], _group.Content());
    }

    /// <summary>
    /// The keys of a log entry are prefetched together, unless the entry has only one or two commands. Without
    /// prefetching, a put spends most of its time waiting for CPU cache misses.
    /// </summary>
    [Theory, InlineData(2, 0), InlineData(3, 3), InlineData(64, 64), InlineData(150, 150)]
    public void What_an_entry_will_look_up_is_brought_near_at_once_but_for_one_or_two(int commands, long touched)
    {
        _group.Apply(Batch([.. Enumerable.Range(0, commands - 1).Select(i => Put($"k{i}", "v")), Delete("k-none")]));
        Assert.Equal(touched, _group.Store.KeysTouched);
        _group.Apply(Batch([.. Enumerable.Range(0, commands / 2).Select(i => Put($"k{i}", "v"))]),
            Batch([.. Enumerable.Range(0, commands - commands / 2).Select(i => Delete($"k{i}"))]));
        Assert.Equal(2 * touched, _group.Store.KeysTouched);
    }

    [Fact]
    public void Delete_says_whether_the_key_existed_and_counts_only_then()
    {
        Assert.Equal(Ok(0), _group.Apply(Delete("k")));
        _group.Apply(Put("k", "one"));
        Assert.Equal(Ok(2, flag: true), _group.Apply(Delete("k")));
        Assert.Equal(Ok(2), _group.Apply(Delete("k")));
        Assert.Null(_group.Get("k"));
        _group.Apply(Put("k", "again"));
        Assert.Equal(["k=again 3/3/1"], _group.Content());
    }

    [Fact]
    public void Swap_by_value()
    {
        _group.Apply(Put("k", "one"));
        Assert.Equal(Ok(2, flag: true), _group.Apply(Swap("k", "one", "two")));
        AssertMismatch(_group.Apply(Swap("k", "one", "three")), revision: 2, current: "two", modified: 2);
        Assert.Equal("two", _group.Get("k"));
        Assert.Equal(Ok(3, flag: true), _group.Apply(Swap("k", "two", null)));
        Assert.Null(_group.Get("k"));
        Assert.Equal(new CommandResult(CommandStatus.Mismatch, new Revision(3)), _group.Apply(Swap("k", "two", "x")));
    }

    [Fact]
    public void Swap_tells_an_empty_value_from_none()
    {
        Assert.Equal(CommandStatus.Mismatch, _group.Apply(Swap("k", "", "x")).Status);
        _group.Apply(Put("k", ""));
        Assert.Equal(Ok(2, flag: true), _group.Apply(Swap("k", "", "")));
        Assert.Equal("", _group.Get("k"));
    }

    [Fact]
    public void Swap_of_an_absent_key()
    {
        Assert.Equal(Ok(1, flag: true), _group.Apply(Swap("k", null, "one")));
        AssertMismatch(_group.Apply(Swap("k", null, "two")), revision: 1, current: "one", modified: 1);
        Assert.Equal(Ok(1, flag: true), _group.Apply(Swap("absent", null, null)));
    }

    [Fact]
    public void Swap_by_mod_revision()
    {
        Assert.Equal(Ok(1, flag: true), _group.Apply(Swap("k", null, "one", modRevision: 0)));
        AssertMismatch(_group.Apply(Swap("k", null, "two", modRevision: 0)), revision: 1, current: "one", modified: 1);
        _group.Apply(Put("l", "x"));
        AssertMismatch(_group.Apply(Swap("k", null, "two", modRevision: 2)), revision: 2, current: "one", modified: 1);
        Assert.Equal(Ok(3, flag: true), _group.Apply(Swap("k", null, "two", modRevision: 1)));
        Assert.Equal(Ok(4, flag: true), _group.Apply(Swap("k", null, null, modRevision: 3)));
        Assert.Equal(new CommandResult(CommandStatus.Mismatch, new Revision(4)),
            _group.Apply(Swap("k", null, "x", modRevision: 3)));
    }

    [Fact]
    public void Increment_counts_from_0_and_up_and_down()
    {
        Assert.Equal(Ok(1, number: 5), _group.Apply(Increment("c", 5)));
        Assert.Equal(Ok(2, number: -2), _group.Apply(Increment("c", -7)));
        Assert.Equal("-2", _group.Get("c"));
        Assert.Equal(Ok(3, number: -2), _group.Apply(Increment("c", 0)));
    }

    [Theory]
    [InlineData("", 1)]
    [InlineData("x", 1)]
    [InlineData("1x", 1)]
    [InlineData(" 1", 1)]
    [InlineData("1 ", 1)]
    [InlineData("+1", 1)]
    [InlineData("1.0", 1)]
    [InlineData("1,000", 1)]
    [InlineData("-", 1)]
    [InlineData("--1", 1)]
    [InlineData("9223372036854775808", 0)]
    [InlineData("9223372036854775807", 1)]
    [InlineData("-9223372036854775808", -1)]
    public void Increment_of_something_else_or_beyond_the_limit_changes_nothing(string value, long delta)
    {
        _group.Apply(Put("c", value));
        var result = _group.Apply(Increment("c", delta));
        Assert.Equal((CommandStatus.NotANumber, new Revision(1)), (result.Status, result.Revision));
        Assert.Equal(value, System.Text.Encoding.UTF8.GetString(result.Current!.Value.Value.Span));
        Assert.Equal(["c=" + value + " 1/1/1"], _group.Content());
    }

    [Theory]
    [InlineData("9223372036854775806", 1, "9223372036854775807")]
    [InlineData("-9223372036854775807", -1, "-9223372036854775808")]
    [InlineData("-1", long.MinValue + 1, "-9223372036854775808")]
    [InlineData("007", 1, "8")]
    public void Increment_reaches_the_limits(string value, long delta, string expected)
    {
        _group.Apply(Put("c", value));
        Assert.Equal(CommandStatus.Ok, _group.Apply(Increment("c", delta)).Status);
        Assert.Equal(expected, _group.Get("c"));
    }

    [Fact]
    public void A_stale_route_applies_nothing_and_answers_every_command()
    {
        foreach (var route in new[] { new Route { RangeId = RangeNumber, Epoch = Epoch - 1 },
            new Route { RangeId = 99, Epoch = Epoch }, null })
        {
            var batch = Batch(Put("k", "1"), Put("l", "2"));
            batch.Route = route;
            Assert.Equal([CommandStatus.EpochNotMatch, CommandStatus.EpochNotMatch],
                _group.Apply(batch).Select(r => r.Status));
        }
        Assert.Empty(_group.Content());
    }

    [Theory]
    [InlineData("")]
    [InlineData("A")]
    [InlineData("m")]
    [InlineData("zebra")]
    public void A_key_outside_of_the_range_is_refused_by_apply(string key) =>
        Assert.Equal(new CommandResult(CommandStatus.InvalidArgument, Revision.Zero), _group.Apply(Put(key, "x")));

    [Fact]
    public void A_key_beyond_the_limit_is_refused_by_apply()
    {
        Assert.Equal(CommandStatus.Ok, _group.Apply(Put(new string('b', 4096), "x")).Status);
        Assert.Equal(CommandStatus.InvalidArgument, _group.Apply(Put(new string('b', 4097), "x")).Status);
    }

    [Fact]
    public void Commands_of_one_entry_see_each_other_and_answer_in_order()
    {
        var results = _group.Apply(new EntryPayload
        {
            Ranges =
            {
                Batch(Put("k", "1"), Increment("k", 1), Swap("k", "2", "3")), Batch(Delete("k"), Put("k", "5")),
            },
            GroupCommands = { new GroupCommand { CompareHash = new CompareHash() } },
        });
        Assert.Equal([Ok(1), Ok(2, number: 2), Ok(3, flag: true), Ok(4, flag: true), Ok(5), Ok(0)], results);
        Assert.Equal("5", _group.Get("k"));
        Assert.Equal(new Revision(5), _group.Store.Revision);
    }

    [Fact]
    public void An_entry_with_a_command_that_is_not_known_stops_the_replica() =>
        Assert.Throws<InvariantViolationException>(() => _group.Apply(Batch(new Command { Sequence = 0 })));

    [Fact]
    public void An_entry_that_cannot_be_read_or_is_not_the_next_stops_the_replica()
    {
        Assert.Throws<InvariantViolationException>(() => _group.Apply(_group.NextEntry(EntryKind.Normal, [0x0A])));
        Assert.Throws<InvariantViolationException>(
            () => _group.Apply(new Entry(new Term(1), _group.Machine.Applied + 2, EntryKind.Normal, default)));
        Assert.Throws<InvariantViolationException>(
            () => _group.Apply(new Entry(new Term(0), _group.Machine.Applied.Next, EntryKind.TermStart, default)));
    }

    [Fact]
    public void Entries_of_other_kinds_move_the_applied_index_alone()
    {
        var applied = _group.Machine.Applied;
        _group.Apply(_group.NextEntry(EntryKind.TermStart, []));
        _group.Apply(_group.NextEntry(EntryKind.ConfigurationChange, [1, 2, 3]));
        Assert.Equal(applied + 2, _group.Machine.Applied);
        Assert.Empty(_group.Content());
    }

    private static CommandResult Ok(ulong revision, bool flag = false, long number = 0) =>
        new(CommandStatus.Ok, new Revision(revision), flag, number);

    private static void AssertMismatch(CommandResult result, ulong revision, string current, ulong modified)
    {
        Assert.Equal((CommandStatus.Mismatch, new Revision(revision), false),
            (result.Status, result.Revision, result.Flag));
        Assert.Equal((current, new Revision(modified)),
            (System.Text.Encoding.UTF8.GetString(result.Current!.Value.Value.Span), result.Current.Value.Modified));
    }
}
