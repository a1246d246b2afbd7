using Google.Protobuf;
using KvStore.Node.Tests.StateMachine.CrossRange;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Shared.Updates;
using KvStore.Simulation.Clients;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.Updates;

public sealed class UpdateApplyTests
{
    private static string Key(int number) => FormattableString.Invariant($"e/{number:D20}");

    [Theory]
    [InlineData(1, 2, 3)]
    [InlineData(3, 2, 1)]
    [InlineData(2, 1, 2)]
    [InlineData(1, 1, 1)]
    public void Numbered_puts_have_no_gaps_wherever_the_counter_and_the_keys_are(ulong early, ulong late, ulong counter)
    {
        using var groups = new GroupSet(("", early), (Key(2), early), (Key(4), late), ("n", counter));
        for (var i = 1; i <= 5; i += 2)
        {
            var append = Txn.Of(Update.Numbered("e/", $"{i}", $"{i + 1}").On("n"), Txn.Get(Key(i + 1)));
            var results = groups.Commit(append).Response().Results;
            Assert.Equal(Key(i + 1), results[0].Put.Update.Key.ToStringUtf8());
            Assert.Equal(Bytes($"{i + 1}"), results[1].Get.Kvs.Single().Value);
            var refused = Txn.Of(Update.Numbered("e/", "lost").On("n"), Update.Add(-1, minimum: 0).On("a"));
            Assert.Equal(CommandStatus.FailedPrecondition, groups.Commit(refused).Status);
        }
        Assert.Equal("1 2 3 4 5 6 ", string.Join(' ', Enumerable.Range(1, 7).Select(i => groups.Get(Key(i)))));
        Assert.Equal("6", groups.Get("n"));
    }

    [Fact]
    public void A_group_receives_the_values_of_a_numbered_put_once()
    {
        using var groups = new GroupSet(("", 1), (Key(2), 1), (Key(4), 1), ("n", 2));
        var plan = groups.Begin(Txn.Of(Update.Numbered("e/", new string('v', 10_000)).On("n"))).Plan;
        Assert.InRange(plan.Parts[0].ToCommand(new AttemptId(), PartKind.Transaction).CalculateSize(), 10_000, 11_000);
    }

    [Fact]
    public void A_numbered_key_is_never_overwritten_or_written_twice()
    {
        using var groups = GroupSet.OfTwo();
        var append = Update.Numbered("e/", "v").On("n");
        foreach (var other in new[] { Txn.Put(Key(1), "x"), Txn.Delete(Key(1)), Txn.DeleteInterval("e/", "e0") })
            Assert.Contains("written twice", groups.Commit(Txn.Of(append, other)).Refusal(), StringComparison.Ordinal);
        Assert.Equal(UpdateFailure.AlreadyExists, FailureOf(groups.Commit(Txn.Of(Txn.Put(Key(1), "x"), append))));
        groups.Commit(Txn.Of(Txn.Put(Key(1), "x"))).Response();
        Assert.Equal(UpdateFailure.AlreadyExists, FailureOf(groups.Commit(Txn.Of(Txn.Delete(Key(1)), append))));
        groups.Commit(Txn.Of(Txn.Put("n", "1"))).Response();
        groups.Commit(Txn.Of(Txn.DeleteInterval("e/", "e0"), append)).Response();
        Assert.Equal((null, "v"), (groups.Get(Key(1)), groups.Get(Key(2))));
    }

    [Fact]
    public void A_retry_returns_the_first_result_or_refusal_even_after_a_snapshot()
    {
        using var group = WithRange(out var session);
        group.Version = 5;
        var sell = Txn.Command(Txn.Of(Update.Add(-2, minimum: -3).On("a")));
        for (var attempt = 0; attempt < 2; attempt++)
        {
            Assert.Equal(-2, group.Apply(session, 1, sell).Response().Results[0].Put.Update.Number);
            var refusal = group.Apply(session, 2, sell);
            Assert.Equal(-2, refusal.ReadRefusal()!.Update!.CurrentValue);
            Assert.Equal("FF0A01040C02000004990103030161002A01FEFFFFFFFFFFFFFFFF01",
                Convert.ToHexString(refusal.Response!));
            group.InstallOwnSnapshot();
        }
    }

    [Fact]
    public void Small_requests_cannot_cause_unbounded_work()
    {
        using var groups = new GroupSet(("", 1));
        var keys = Update.Numbered("e/" + new string('p', 4000), [.. Enumerable.Repeat("", 5000)]).On("e/n");
        Assert.Equal(UpdateFailure.UpdatesTooLarge, FailureOf(groups.Write("a", Txn.Command(Txn.Of(keys)))));

        groups.Write("a", Txn.Command(Txn.Of(Txn.Put("a", "1".PadRight(1 << 20))))).Response();
        var failing = Txn.Command(Txn.Of(Update.Patch("""[{"op":"test","path":"","value":2}]""").On("a")));
        var results = groups[1].Apply(
            new RangeCommands { Route = groups.RouteOf("a"), Commands = { Enumerable.Repeat(failing, 10) } });
        Assert.Equal(2, results.Count(result => result.Status == CommandStatus.ResourceExhausted));
        Assert.Equal(UpdateFailure.PatchTestFailed, FailureOf(groups.Write("a", failing)));
    }

    [Fact]
    public void Every_value_that_is_read_counts_as_work_and_only_updates_are_postponed()
    {
        using var group = WithRange(out _);
        group.Apply(Txn.Command(Txn.Of(Txn.Put("a", new string('x', 1 << 20))))).Response();
        var reads = new[] { Update.Add(1), Update.Patch("malformed") }
            .SelectMany(update => Enumerable.Repeat(Txn.Of(update.On("a")), 8));
        var nested = Txn.Of(Txn.Nested(Txn.Of(Update.Add(1).On("b"))));
        var results = group.Apply(Batch([.. reads.Concat([nested, Txn.Of(Txn.Put("b", "1"))]).Select(Txn.Command)]));
        Assert.Equal([CommandStatus.InvalidArgument, CommandStatus.ResourceExhausted, CommandStatus.Ok],
            results[^3..].Select(result => result.Status));
    }

    [Fact]
    public void A_patch_cannot_exceed_the_value_limit_of_the_leader()
    {
        using var cluster = VirtualCluster.Started(1, nodes: 1, options => options with { ValueBytesMax = 13 });
        Merge("""{"a":1}""").Response();
        Merge("""{"b":2}""").Response();
        Assert.Contains("14 bytes long; the limit is 13", Merge("""{"b":22}""").Refusal(), StringComparison.Ordinal);

        CommandResult Merge(string patch)
        {
            var reply = Send(cluster, Update.Merge(patch));
            Assert.Null(reply.Error);
            return reply.Answer;
        }
    }

    [Fact]
    public void A_prepared_update_is_finished_under_a_lower_value_limit()
    {
        using var groups = GroupSet.OfTwo();
        var attempt = groups.Prepare(Txn.Of(Txn.Put("a", "1"), Update.Merge("[1,2]").On("p")));
        groups[2].Apply(
            new EntryPayload { ValueBytesMax = 1, GroupCommands = { attempt.Steps.Finish(1, attempt.Decide()) } });
        Assert.Equal("[1,2]", groups.Get("p"));
    }

    [Fact]
    public void An_update_can_omit_its_value()
    {
        using var cluster = VirtualCluster.Started(1, nodes: 1);
        var reply = Send(cluster, new AtomicUpdate(Update.Add(7)) { OmitValue = true });
        Assert.Equal(new UpdateResult { Key = Bytes("a"), Number = 7, Changed = true, ValueOmitted = true },
            reply.Answer.Response().Results[0].Put.Update);
    }

    [Fact]
    public void A_label_must_leave_room_for_its_integer()
    {
        var update = new AtomicUpdate { Increment = new() { Delta = long.MinValue, Label = Bytes("label") } };
        var batch = Batch(Txn.Command(Txn.Of(update.On("a")))).ToByteArray();
        Assert.Null(CommandValidator.Check(batch, new CommandLimits { ValueBytesMax = 25 }, out _));
        Assert.NotNull(CommandValidator.Check(batch, new CommandLimits { ValueBytesMax = 24 }, out _));
    }

    [Fact]
    public void A_malformed_update_is_refused()
    {
        using var groups = new GroupSet(("", 1));
        AtomicUpdate[] updates =
        [
            new(), Update.Numbered("e/"), Update.Numbered("", "v"), Update.Numbered("e/".PadRight(4077), "v"),
            new() { KeepMaximum = 1, InitialTtlMs = ulong.MaxValue },
        ];
        Assert.All(updates, update => Assert.Equal(CommandStatus.InvalidArgument,
            groups.Write("a", Txn.Command(Txn.Of(update.On("e/n")))).Status));
    }

    [Fact]
    public void Every_failure_has_the_reason_of_the_same_name() => Assert.All(Enum.GetValues<UpdateFailure>(),
        failure => Assert.Equal(failure.ToString(), ((NodeErrorReason)failure).ToString()));

    private static Reply<CommandResult> Send(VirtualCluster cluster, AtomicUpdate update)
    {
        var node = cluster.Nodes[0].Node;
        var range = node.Map!.Resolve(KeyspaceId.Default, Bytes("a").ToByteArray())!;
        Reply<CommandResult>? reply = null;
        node.Writes.Propose(new ClientBatch(answer => reply = answer, Assert.Fail)
        {
            Commands = ClientBatch.CommandsOf(range, default, Txn.Command(Txn.Of(update.On("a")))),
            Deadline = cluster.SoonEnough,
        });
        cluster.RunUntil(() => reply is not null, TimeSpan.FromSeconds(5));
        return reply!.Value;
    }

    private static UpdateFailure? FailureOf(CommandResult result) => result.ReadRefusal()?.Update?.Failure;
}
