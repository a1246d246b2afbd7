using KvStore.Node.Tests.StateMachine;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Leases;

/// <summary>How the state machine of one group applies lease commands.</summary>
public sealed class LeaseCommandTests : IDisposable
{
    private const ulong Second = 1_000_000;
    private readonly GroupHarness _group = GroupHarness.WithRange(out _);

    public void Dispose() => _group.Dispose();

    [Fact]
    public void A_lease_ends_at_its_deadline_in_group_time_and_takes_its_keys_along()
    {
        var lease = Grant(10 * Second);
        Assert.Equal(CommandStatus.Ok, Put("a", lease).Status);
        Assert.Equal(CommandStatus.Ok, Put("b", lease).Status);
        _group.Time = 10 * Second - 1;
        Advance();
        Assert.Equal("v", _group.Get("a"));
        _group.Time = 10 * Second;
        var before = _group.Store.Revision;
        Advance();
        Assert.Null(_group.Get("a"));
        Assert.Null(_group.Get("b"));
        // All keys of the range are deleted at one revision.
        Assert.Equal(before.Next, _group.Store.Revision);
        Assert.Null(Find(lease));
    }

    [Fact]
    public void A_keep_alive_moves_the_deadline_to_its_entry_and_the_whole_time_to_live()
    {
        var lease = Grant(10 * Second);
        Put("a", lease);
        _group.Time = 9 * Second;
        Assert.True(KeepAlive(lease).Flag);
        _group.Time = 19 * Second - 1;
        Advance();
        Assert.Equal("v", _group.Get("a"));
        _group.Time = 19 * Second;
        Advance();
        Assert.Null(_group.Get("a"));
    }

    [Fact]
    public void From_its_deadline_on_a_lease_cannot_be_kept_alive_or_attached_to_though_no_entry_has_ended_it()
    {
        var lease = Grant(10 * Second);
        _group.Time = 10 * Second;
        Assert.Equal([lease.Value], Ended(KeepAlive(lease)));
        Assert.Equal(CommandStatus.LeaseNotFound, Put("a", lease).Status);
        Assert.Null(_group.Get("a"));
    }

    [Fact]
    public void An_entry_of_an_old_leader_that_is_applied_late_ends_nothing_that_was_renewed()
    {
        var lease = Grant(10 * Second);
        Put("a", lease);
        _group.Time = 9 * Second;
        KeepAlive(lease);
        // This expiry was proposed for the old deadline, which the renewal has since extended.
        _group.Time = 10 * Second;
        Assert.False(Advance().Flag);
        Assert.Equal("v", _group.Get("a"));
    }

    [Fact]
    public void A_batch_of_keep_alives_says_which_have_ended()
    {
        var (first, second) = (Grant(10 * Second), Grant(20 * Second));
        _group.Time = 15 * Second;
        Assert.Equal([first.Value, 99UL], Ended(KeepAlive(first, second, new LeaseId(99))));
    }

    [Fact]
    public void Revoke_ends_a_lease_once()
    {
        var lease = Grant(10 * Second);
        Put("a", lease);
        Assert.Equal(CommandStatus.Ok, Revoke(lease).Status);
        Assert.Null(_group.Get("a"));
        Assert.Equal(CommandStatus.LeaseNotFound, Revoke(lease).Status);
        Assert.Equal(CommandStatus.LeaseNotFound, Revoke(new LeaseId(1)).Status);
    }

    [Fact]
    public void A_put_without_the_lease_or_with_another_one_takes_the_key_away_from_it()
    {
        var (first, second) = (Grant(10 * Second), Grant(20 * Second));
        Put("a", first);
        Put("b", first);
        Put("c", first);
        _group.Apply(GroupHarness.Put("a", "kept"));
        Put("b", second);
        _group.Apply(GroupHarness.Delete("c"));
        _group.Apply(GroupHarness.Put("c", "new"));
        Revoke(first);
        Assert.Equal(("kept", "v", "new"), (_group.Get("a"), _group.Get("b"), _group.Get("c")));
        Revoke(second);
        Assert.Equal(("kept", null, "new"), (_group.Get("a"), _group.Get("b"), _group.Get("c")));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(999_999)]
    [InlineData(9_000_000_000_000_001UL)]
    [InlineData(ulong.MaxValue)]
    public void A_time_to_live_outside_the_limits_is_refused(ulong microseconds) =>
        Assert.Equal(CommandStatus.InvalidArgument, _group.Apply(GrantCommand(microseconds)).Single().Status);

    [Fact]
    public void Ids_are_the_groups_own_and_never_come_twice()
    {
        var first = Grant(10 * Second);
        Revoke(first);
        var second = Grant(10 * Second);
        Assert.Equal((new GroupId(1), new GroupId(1)), (first.Owner, second.Owner));
        Assert.True(second.Value > first.Value && (long)first.Value > 0);
    }

    [Fact]
    public void A_chosen_id_must_be_free_and_outside_the_groups_own()
    {
        Assert.Equal(77, _group.Apply(GrantCommand(10 * Second, 77)).Single().Number);
        Assert.Equal(CommandStatus.LeaseExists, _group.Apply(GrantCommand(10 * Second, 77)).Single().Status);
        Assert.Equal(CommandStatus.InvalidArgument,
            _group.Apply(GrantCommand(10 * Second, LeaseId.Given(new GroupId(1), 1000).Value)).Single().Status);
        Assert.Equal(CommandStatus.InvalidArgument, _group.Apply(GrantCommand(10 * Second, 1UL << 63)).Single().Status);
        Assert.Equal(CommandStatus.Ok, Put("a", new LeaseId(77)).Status);
        Revoke(new LeaseId(77));
        Assert.Null(_group.Get("a"));
        Assert.Equal(77, _group.Apply(GrantCommand(10 * Second, 77)).Single().Number);
    }

    [Fact]
    public void A_full_table_refuses_grants_and_attachments_and_keeps_what_it_has()
    {
        var command = GrantCommand(10 * Second);
        command.GrantLease.TableBytesMax = 600;
        var lease = new LeaseId((ulong)_group.Apply(command).Single().Number);
        Assert.Equal(CommandStatus.Ok, Put("a", lease).Status);
        Assert.Equal(CommandStatus.Ok, Put("b", lease).Status);
        Assert.Equal(CommandStatus.ResourceExhausted, Put("c", lease).Status);
        Assert.Equal(CommandStatus.ResourceExhausted, _group.Apply(GrantCommand(10 * Second)).Single().Status);
        Assert.Null(_group.Get("c"));
        // A key that is already attached uses no additional space.
        Assert.Equal(CommandStatus.Ok, Put("b", lease).Status);
        Assert.True(KeepAlive(lease).Flag);
        Revoke(lease);
        Assert.Equal(0, _group.Machine.Leases.Bytes);
    }

    [Fact]
    public void A_full_table_gets_room_by_a_grant_with_a_greater_limit()
    {
        var small = GrantCommand(10 * Second);
        small.GrantLease.TableBytesMax = LeaseLimits.LeaseBytes;
        Assert.Equal(CommandStatus.Ok, _group.Apply(small).Single().Status);
        Assert.Equal(CommandStatus.ResourceExhausted, _group.Apply(GrantCommand(10 * Second)).Single().Status);
        var larger = GrantCommand(10 * Second);
        larger.GrantLease.TableBytesMax = 2 * LeaseLimits.LeaseBytes;
        Assert.Equal(CommandStatus.Ok, _group.Apply(larger).Single().Status);
        Assert.Equal(CommandStatus.ResourceExhausted, _group.Apply(GrantCommand(10 * Second)).Single().Status);
    }

    [Fact]
    public void Leases_that_end_together_end_over_several_entries_none_of_which_does_more_than_the_bound()
    {
        const int count = 2500;
        foreach (var chunk in Enumerable.Range(0, count).Chunk(500))
            _group.Apply([.. chunk.Select(_ => GrantCommand(10 * Second))]);
        var leases = _group.Machine.Leases.All.ToList();
        foreach (var chunk in leases.Chunk(500))
            _group.Apply(
                GroupHarness.Batch(
                    [.. chunk.Select(lease => PutCommand($"k{lease.Id}", lease.Id)),
                        .. chunk.Select(lease => PutCommand($"l{lease.Id}", lease.Id))]));
        Assert.Equal(2 * count, _group.Store.Keys);
        _group.Time = 10 * Second;
        var entries = 0;
        while (_group.Machine.Leases.Agenda is { } agenda
            && (agenda.IsCollecting || agenda.NextDeadline <= _group.Time))
        {
            var (keys, left) = (_group.Store.Keys,
                _group.Machine.Leases.All.Count(lease => lease.Phase == LeasePhase.Live));
            Assert.True(Advance().Flag);
            Assert.InRange(keys - _group.Store.Keys, 0, LeaseLimits.EndsPerEntryMax);
            Assert.InRange(left - _group.Machine.Leases.All.Count(lease => lease.Phase == LeasePhase.Live), 0,
                LeaseLimits.EndsPerEntryMax);
            // Leases that have not been cleaned up yet are also reported as expired.
            Assert.Equal(count, Ended(KeepAlive([.. leases.Select(lease => lease.Id)])).Count);
            entries++;
        }
        Assert.Equal((0, 0, 5), (_group.Store.Keys, _group.Machine.Leases.Count, entries));
    }

    [Fact]
    public void Leases_and_attachments_come_back_after_a_crash_and_from_a_checkpoint_in_the_midst_of_ending()
    {
        foreach (var chunk in Enumerable.Range(0, 1500).Chunk(500))
            _group.Apply([.. chunk.Select(_ => GrantCommand(10 * Second))]);
        var leases = _group.Machine.Leases.All.Select(lease => lease.Id).ToList();
        foreach (var lease in leases) Put($"k{lease}", lease);
        _group.Time = 5 * Second;
        KeepAlive(leases[7]);
        _group.Time = 10 * Second;
        Advance();
        _group.Checkpoint();
        var (hash, time) = (_group.Machine.Hash, _group.Machine.Leases.Agenda.NextDeadline);
        _group.CrashAndRecover();
        Assert.Equal((hash, time), (_group.Machine.Hash, _group.Machine.Leases.Agenda.NextDeadline));
        Advance();
        Assert.Equal(1, _group.Store.Keys);
        Assert.Equal([leases[7]], _group.Machine.Leases.All.Select(lease => lease.Id));
        _group.CrashAndRecover();
        Assert.Equal(15 * Second, Find(leases[7])!.Deadline);
        _group.Time = 15 * Second;
        Advance();
        Assert.Equal((0, 0), (_group.Store.Keys, _group.Machine.Leases.Count));
        Assert.Equal(0, _group.Machine.Leases.Bytes);
    }

    [Fact]
    public void Many_renewals_and_revocations_leave_no_trace_in_the_queue_of_deadlines()
    {
        var kept = Grant(3600 * Second);
        for (var i = 0; i < 5000; i++) Revoke(Grant(3600 * Second));
        Assert.Equal((1, kept), (_group.Machine.Leases.Count, _group.Machine.Leases.All.Single().Id));
        Assert.InRange(_group.Machine.Leases.QueuedDeadlines, 1, 1100);
    }

    private LeaseId Grant(ulong timeToLive) => new((ulong)_group.Apply(GrantCommand(timeToLive)).Single().Number);

    private static GroupCommand GrantCommand(ulong timeToLive, ulong chosen = 0) =>
        new() { GrantLease = new GrantLease { TimeToLiveUs = timeToLive, Lease = chosen } };

    private CommandResult KeepAlive(params LeaseId[] leases) =>
        _group.Apply(
            new GroupCommand
            {
                KeepLeasesAlive = new KeepLeasesAlive { Leases = { leases.Select(lease => lease.Value) } },
            }).Single();

    private static List<ulong> Ended(CommandResult result) =>
        [.. KeepLeasesAlive.Parser.ParseFrom(result.Response).Leases];

    private CommandResult Revoke(LeaseId lease) =>
        _group.Apply(new GroupCommand { RevokeLease = new RevokeLease { Lease = lease.Value } }).Single();

    private CommandResult Advance() => _group.Apply(new GroupCommand { AdvanceLeases = new AdvanceLeases() }).Single();

    private CommandResult Put(string key, LeaseId lease) => _group.Apply(PutCommand(key, lease));

    private static Command PutCommand(string key, LeaseId lease) =>
        new() { Put = new Put { Key = GroupHarness.Bytes(key), Value = GroupHarness.Bytes("v"), Lease = lease.Value } };

    private Lease? Find(LeaseId lease) => _group.Machine.Leases.Find(lease);
}
