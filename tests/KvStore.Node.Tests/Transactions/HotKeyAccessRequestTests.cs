using Google.Protobuf;
using KvStore.Node.Transactions.Turns;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Transactions;

/// <summary>
/// Tests turns, which let transactions on a contended key run one after another. The key's leader grants the turns.
/// </summary>
public sealed class HotKeyAccessRequestTests : IDisposable
{
    private readonly TransactionCluster _cluster = new(seed: 1);

    private ByteString Key => ByteString.CopyFromUtf8(_cluster.A);

    private HotKeyScheduler Turns => _cluster.LeaderOf(_cluster.A).Node.Turns;

    private bool IsContended => Turns.Contended.Contains(KeyspaceId.Default, Key.Span);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Turns_are_granted_in_order_after_a_release_or_an_expiry()
    {
        var (first, cancelled, second, third) = (Take(), Take(), Take(), Take());
        Await(first);
        cancelled.Dispose();
        first.Dispose();
        Await(second);
        Assert.Equal((true, false, false),
            (cancelled.Granted.IsCanceled, second.Ended.IsCompleted, third.Granted.IsCompleted));
        Await(third);
        Assert.True(second.Ended.IsCompleted);
        _cluster.World.RunUntil(() => third.Ended.IsCompleted, TimeSpan.FromSeconds(2), () => "the turn is held");
        Assert.True(Turns.IsEmpty);
    }

    [Fact]
    public void A_waiter_names_the_caller_whose_turn_it_has_waited_for_longest()
    {
        var turns = Enumerable.Range(0, 4).Select(i => Turns.Take(_cluster.RangeOf(_cluster.A), Key, [],
            _cluster.World.SoonEnough, new($"user{i}", Client: null))).ToList();
        foreach (var turn in turns)
        {
            Await(turn);
            _cluster.World.RunFor(TimeSpan.FromMilliseconds(turn == turns[1] ? 500 : 10));
            turn.Dispose();
        }
        Assert.Equal([null, "user0", "user1", "user1"], turns.Select(turn => turn.Conflict?.Owner?.User));
    }

    [Fact]
    public void Commits_that_build_on_pending_values_overlap()
    {
        const int count = 64;
        _cluster.World.PutUntilAcknowledged(_cluster.A, "0");
        var turns = Enumerable.Range(0, count).Select(_ => Take(Key)).ToList();
        List<Task<IReadOnlyList<CommandResult>>> commits = [];
        var pendingMax = 0;
        for (var i = 0; i < count; i++)
        {
            var grant = Await(turns[i]);
            var pending = commits.Count(commit => !commit.IsCompleted);
            pendingMax = Math.Max(pendingMax, pending);
            if (grant.PendingValues.TryGetValue(Key, out var value)) Assert.Equal($"{i}", value.ToStringUtf8());
            else Assert.Equal(0, pending);
            commits.Add(Commit(grant, expected: $"{i}", value: $"{i + 1}"));
        }
        Assert.All(commits, commit => Assert.True(_cluster.World.Run(commit)[0].Succeeded));
        Assert.InRange(pendingMax, 4, 32);
    }

    [Fact]
    public void A_turn_without_pending_keys_or_after_a_failure_waits_for_the_earlier_commit()
    {
        _cluster.World.PutUntilAcknowledged(_cluster.A, "0");
        var (first, second, third) = (Take(), Take(), Take(Key));
        var failed = Commit(Await(first), expected: "other", value: "1");
        var grant = Await(second);
        Assert.True(failed.IsCompleted);
        var succeeded = Commit(grant, expected: "0", value: "2");
        Assert.Empty(Await(third).PendingValues);
        Assert.True(succeeded.IsCompleted);
    }

    [Fact]
    public void A_key_is_contended_only_while_its_turns_mostly_write()
    {
        var (writer, reader, last) = (Take(), Take(), Take());
        _ = Commit(Await(writer), expected: "0", value: "1");
        var grant = Await(reader);
        Assert.Equal((true, true), (grant.IsContended, IsContended));
        _ = Commit(grant, expected: "0", value: null);
        Assert.Equal((false, false), (Await(last).IsContended, IsContended));
    }

    [Fact]
    public void A_former_leader_dismisses_its_waiters()
    {
        var (holder, waiter) = (Take(), Take());
        Await(holder);
        _cluster.Lead(_cluster.GroupOf(_cluster.A), 1);
        Assert.Equal(NodeErrorCode.NotLeader, Assert.Throws<NodeException>(() => Await(waiter)).Error.Code);
    }

    [Fact]
    public void Too_many_pending_keys_are_refused() =>
        Assert.Equal("pending_keys: 17 keys; the limit is 16",
            Assert.Throws<NodeException>(() => Take([.. Enumerable.Repeat(Key, 17)])).Error.Message);

    private HotKeyAccessRequest Take(params ByteString[] pendingKeys) =>
        Turns.Take(_cluster.RangeOf(_cluster.A), Key, pendingKeys, _cluster.World.SoonEnough);

    private HotKeyAccessGrant Await(HotKeyAccessRequest turn) => _cluster.World.Run(turn.Granted);

    private Task<IReadOnlyList<CommandResult>> Commit(HotKeyAccessGrant grant, string expected, string? value)
    {
        var transaction = new Transaction
        {
            Turn = grant.Turn, Compares = { new Compare { Key = Key, Value = ByteString.CopyFromUtf8(expected) } },
        };
        if (value is not null)
            transaction.Success.Add(
                new TransactionOperation { Put = new() { Key = Key, Value = ByteString.CopyFromUtf8(value) } });
        return _cluster.Submit(_cluster.A, transaction);
    }
}
