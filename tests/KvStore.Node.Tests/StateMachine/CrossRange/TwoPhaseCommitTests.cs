using Google.Protobuf;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.CrossRange;

public sealed class TwoPhaseCommitTests : IDisposable
{
    private readonly GroupSet _set = GroupSet.OfTwo();

    public void Dispose() => _set.Dispose();

    private static Transaction PutBoth(string value = "1") => Txn.Of(Txn.Put("a", value), Txn.Put("z", value));

    [Fact]
    public void A_participant_learns_of_a_commit_after_both_groups_have_restarted()
    {
        var attempt = _set.Prepare(PutBoth());
        RestartAll();
        Assert.Equal(CommandStatus.KeyLocked, _set.Write("z", Put("z", "2")).Status);
        Assert.True(TransactionAttempt.HasCommitRecord(attempt.Decide()));
        Assert.Equal(("1", null), (_set.Get("a"), _set.Get("z")));
        RestartAll();
        Assert.Equal(new GroupId(2), _set[1].Machine.Commits.All.Single().Finishes.Single().Group);
        Assert.True(attempt.Resolve(2));
        Assert.Equal("1", _set.Get("z"));
        Assert.Null(_set[2].Machine.Parts.Open);
    }

    [Fact]
    public void An_attempt_that_a_participant_has_asked_about_cannot_commit()
    {
        var session = _set[1].OpenSession(1000);
        var attempt = _set.Prepare(PutBoth());
        Assert.False(attempt.Resolve(2));
        RestartAll();
        Assert.Equal(CommandStatus.Aborted, attempt.Decide(session, 1).Status);
        Assert.Equal((null, null), (_set.Get("a"), _set.Get("z")));
        Assert.Equal(CommandStatus.Ok, _set.Commit(PutBoth(), session, 1).Status);
    }

    [Fact]
    public void A_question_about_a_lost_term_leaves_later_attempts_possible()
    {
        var lost = new ResolvePart { Attempt = new AttemptId(new GroupId(1), 9, 1).ToRecord(), Group = 2 };
        Assert.False(_set.Apply(1, new GroupCommand { ResolvePart = lost }).Flag);
        Assert.Equal(CommandStatus.Ok, _set.Commit(PutBoth()).Status);
    }

    [Fact]
    public void An_attempt_commits_only_in_its_own_term()
    {
        var plan = TransactionPlan.Cut(PutBoth(), KeyspaceId.Default, _set.Ranges);
        var ofEarlierTerm = new TransactionAttempt(plan, new AttemptId(new GroupId(1), Term: 0, Counter: 1));
        var attempt = new GroupSet.Attempt(_set, plan, ofEarlierTerm);
        attempt.Prepare(0);
        attempt.Prepare(1);
        Assert.Equal(CommandStatus.Aborted, attempt.Decide().Status);
    }

    [Fact]
    public void A_late_prepare_gets_a_ticket_that_no_commit_names()
    {
        var attempt = _set.Begin(PutBoth());
        attempt.Prepare(0);
        var prepare = attempt.Steps.Prepare(1, 0);
        Assert.Equal(attempt.Prepare(1, prepare).Response, attempt.Apply(1, prepare).Response);
        var finish = attempt.Steps.Finish(1, attempt.Decide());
        Assert.True(attempt.Apply(1, finish).Flag);
        _set.Write("z", Put("z", "later"));
        attempt.Apply(1, prepare);
        Assert.False(attempt.Apply(1, finish).Flag);
        Assert.False(attempt.Resolve(2));
        Assert.Equal("later", _set.Get("z"));
    }

    [Fact]
    public void A_retry_gets_the_first_answer_and_writes_nothing()
    {
        var session = _set[1].OpenSession(1000);
        var transaction = Txn.If(Txn.Exists("a", false), [Txn.Put("a", "1"), Txn.Put("z", "1")], [Txn.Put("z", "2")]);
        var first = _set.Commit(transaction, session, 1);
        var retry = _set.Commit(transaction, session, 1);
        Assert.Equal((first.Revision, true, first.Response()), (retry.Revision, retry.Flag, retry.Response()));
        Assert.False(TransactionAttempt.HasCommitRecord(retry));
        Assert.Equal("1", _set.Get("z"));
    }

    [Fact]
    public void A_removed_fence_refuses_the_whole_transaction()
    {
        _set.Apply(1, new GroupCommand { RemoveFence = new RemoveFence { Lock = "job", Token = 5 } });
        var attempt = _set.Prepare(PutBoth());
        var decided = attempt.Decide(fence: new Fence { Lock = "job", Token = 5 });
        Assert.Equal(CommandStatus.Fenced, decided.Status);
        attempt.Finish(decided);
        Assert.Equal((null, null), (_set.Get("a"), _set.Get("z")));
        Assert.All(_set.Groups, group => Assert.Null(group.Machine.Parts.Open));
    }

    [Fact]
    public void Keys_that_are_read_back_have_a_revision_only_in_the_coordinator()
    {
        _set.Write("b", Put("b", "0"));
        var result = _set.Commit(Txn.Of(Txn.Put("a", "1"), Txn.Put("z", "1"), Txn.GetAll("a", "")));
        Assert.Equal("put; put; a=1@2 b=0@1 z=1@0", result.Response().Texts());
        Assert.Equal(2UL, result.Revision.Value);
    }

    [Fact]
    public void A_part_without_operations_on_the_final_branch_is_not_run_again()
    {
        var attempt = _set.Begin(new Transaction
        {
            Compares = { Txn.Exists("a", false), Txn.Exists("z") }, Success = { Txn.Put("a", "1") },
        });
        attempt.Prepare(0);
        attempt.Prepare(1);
        Assert.Empty(attempt.Steps.PartsToRerun());
        var decided = attempt.Decide();
        Assert.False(decided.Response().Succeeded);
        Assert.False(TransactionAttempt.HasCommitRecord(decided));
        Assert.Null(_set.Get("a"));
    }

    [Fact]
    public void The_limit_on_results_holds_for_the_sum_of_the_parts()
    {
        var large = new string('x', TransactionLimits.ResponseBytesMax / 2);
        _set.Write("b", Put("b", large));
        _set.Write("y", Put("y", large));
        var result = _set.Commit(Txn.Of(Txn.Get("b"), Txn.Get("y"), Txn.Put("z", "1")));
        Assert.StartsWith("the results take more than", result.Refusal(), StringComparison.Ordinal);
        Assert.Null(_set.Get("z"));
    }

    [Fact]
    public void The_limit_on_visited_keys_holds_for_the_sum_of_the_parts()
    {
        var plan = TransactionPlan.Cut(Txn.Of(Txn.GetAll("a", "")), KeyspaceId.Default, _set.Ranges);
        var half = new DryRun { KeysVisited = TransactionLimits.KeysVisitedMax / 2 };
        var refused = Assert.Throws<TransactionRefusedException>(
            () => ResultMerger.Merge(plan, new TransactionPath(true, []), [half, half], 1, ClusterVersions.Newest));
        Assert.Contains("more than 1000000 keys", refused.Message, StringComparison.Ordinal);
    }

    /// <summary>Replicas of release 0.7.0 hash the truncated key, so the others must do the same beside them.</summary>
    [Theory]
    [InlineData(7u, 65)]
    [InlineData(8u, 100)]
    public void A_merged_refusal_keeps_a_whole_key_only_from_version_8(uint version, int expectedBytes)
    {
        var plan = TransactionPlan.Cut(Txn.Of(Txn.GetAll("a", "")), KeyspaceId.Default, _set.Ranges);
        var reason = new Refusal(RefusalCode.RecordNotJson, "email", RefusalArgument.WholeKey(new byte[100]));
        var stored = ByteString.CopyFrom(RefusalEncoding.Encode(reason, version));
        var run = new DryRun { Refusal = new() { Reason = stored } };
        var refused = Assert.Throws<TransactionRefusedException>(
            () => ResultMerger.Merge(plan, new TransactionPath(true, []), [run], keysVisited: 0, version));
        Assert.Equal(expectedBytes, ((byte[])refused.Refusal.Arguments[1].Value).Length);
    }

    [Fact]
    public void A_group_holds_at_most_64_MiB_of_parts()
    {
        var value = UnsafeByteOperations.UnsafeWrap(new byte[22 << 20]);
        var attempts = Enumerable.Range(0, 3).Select(i => _set.Begin(
            Txn.Of(new TransactionOperation { Put = new() { Key = Bytes($"a{i}"), Value = value } }))).ToList();
        Assert.Equal([CommandStatus.Ok, CommandStatus.Ok, CommandStatus.ResourceExhausted],
            attempts.ConvertAll(attempt => attempt.Prepare(0).Status));
        Assert.Equal(CommandStatus.Aborted, _set.Apply(1, attempts[0].Steps.Abandon()).Status);
        Assert.Equal(CommandStatus.Ok, attempts[2].Prepare(0).Status);
    }

    [Fact]
    public void Unchanged_since_cannot_span_ranges_that_were_never_split()
    {
        var transaction = Txn.If(new Compare { Key = Bytes("a"), UnchangedSince = 1 }.Over("z"), [], []);
        var first = _set.RangeOf("a") with { Epoch = 1 };
        var refused = Assert.Throws<TransactionRefusedException>(() => new TransactionSplitter(first).Cut(transaction));
        Assert.Contains("must lie within one range", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void One_entry_refuses_a_transaction_that_leaves_its_group()
    {
        var transaction = PutBoth();
        transaction.AcrossRanges = true;
        Assert.Equal(CommandStatus.NotColocated, _set.Write("a", Txn.Command(transaction)).Status);
        Assert.Null(_set.Get("a"));
    }

    [Theory]
    [InlineData(false, false, "reservation: requires across_ranges")]
    [InlineData(true, true, "field 8 is not known to this node, or does not belong here")]
    public void Options_in_the_wrong_place_are_refused(bool acrossRanges, bool nested, string reason)
    {
        var transaction = Txn.Of(Txn.Put("a", "1"));
        (transaction.AcrossRanges, transaction.Reservation) = (acrossRanges, Bytes("token"));
        var batch = Batch(Txn.Command(nested ? Txn.Of(Txn.Nested(transaction)) : transaction));
        var refusal = CommandValidator.Check(batch.ToByteArray(), CommandLimits.Default, out _);
        Assert.Contains(reason, refusal!.Message, StringComparison.Ordinal);
    }

    private void RestartAll()
    {
        foreach (var group in _set.Groups)
        {
            var before = group.Machine.CaptureState();
            group.Checkpoint();
            group.CrashAndRecover();
            Assert.Equal(before, group.Machine.CaptureState(), MessageEquality.Exact);
        }
    }
}
