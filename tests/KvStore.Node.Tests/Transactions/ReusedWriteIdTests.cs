using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Locks;
using KvStore.Raft;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Sessions;
using static KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Transactions;

/// <summary>
/// A session returns a stored result to any command with its write id, for which its fields mean something else.
/// </summary>
public sealed class ReusedWriteIdTests : IDisposable
{
    private const string Lock = "lock";

    private static readonly Dictionary<string, Func<ByteString, Command>> Writes = new()
    {
        ["delete"] = key => new() { Delete = new() { Key = key } },
        ["increment"] = key => new() { Increment = new() { Key = key, Delta = 5 } },
        ["decrement"] = key => new() { Increment = new() { Key = key, Delta = -5 } },
        ["overflow"] = key => new() { Increment = new() { Key = key, Delta = long.MaxValue } },
        ["swap"] = key => new() { CompareAndSwap = new() { Key = key, Expected = Text("1"), NewValue = Text("2") } },
        ["mismatch"] = key => new() { CompareAndSwap = new() { Key = key, Expected = Text("2"), NewValue = key } },
        ["transaction"] = key => Command(Of(Put(key.ToStringUtf8(), "2"))),
    };

    private readonly TransactionCluster _cluster = new(30);

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_transaction_across_groups_changes_nothing(bool isRefusedByParticipant)
    {
        _cluster.World.PutUntilAcknowledged(_cluster.B, "text");
        var second = !isRefusedByParticipant ? Put(_cluster.B, "new")
            : new() { Put = new() { Key = Text(_cluster.B), Update = new() { Increment = new() { Delta = 1 } } } };
        foreach (var write in Writes.Values)
        {
            var session = UseFirstWriteId(_cluster.A, write);
            _cluster.World.Run(_cluster.Submit(_cluster.A, Of(Put(_cluster.A, "new"), second), session, sequence: 1));
            _cluster.WaitUntilSettled();
            Assert.NotEqual("new", _cluster.World.Get(_cluster.A));
            Assert.Equal("text", _cluster.World.Get(_cluster.B));
        }
    }

    [Fact]
    public void A_lock_is_neither_granted_nor_an_internal_error()
    {
        var home = _cluster.World.Nodes[0].Node.Locks.HomeOf(Lock)!.Value;
        var key = _cluster.Keys.Single(each => _cluster.GroupOf(each) == home);
        var lease = Grant(home);
        foreach (var (name, write) in Writes)
        {
            var session = new SessionId(home, UseFirstWriteId(key, write).Value);
            foreach (var node in _cluster.World.Nodes)
            {
                var done = new TaskCompletionSource<(LockOutcome, NodeErrorCode?)>();
                node.Node.Locks.Acquire(new(Lock, lease) { Session = session, Sequence = 1 }, _cluster.World.SoonEnough,
                    (claim, error) => done.SetResult((claim.Outcome, error?.Code)));
                var answer = _cluster.World.Run(done.Task);
                Assert.True(answer is (_, NodeErrorCode.InvalidArgument) or (LockOutcome.NotHeld, null),
                    $"{name}: {answer}");
            }
        }
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);

    private LogIndex UseFirstWriteId(string key, Func<ByteString, Command> write)
    {
        var (world, group, command) = (_cluster.World, _cluster.GroupOf(key), write(Text(key)));
        world.PutUntilAcknowledged(key, "1");
        var session = world.OpenSession(group);
        command.Sequence = 1;
        var batch = TestBatch.Of(world.RangeOf(key), world.SoonEnough, (session, group), command);
        _cluster.LeaderOf(key).Node.Writes.Propose(batch);
        world.Run(batch.Done);
        return session;
    }

    private LeaseId Grant(GroupId group)
    {
        var granted = new TaskCompletionSource<LeaseId>();
        _cluster.World.Nodes[0].Node.Writes.Propose(group, new() { GrantLease = new() { TimeToLiveUs = 600_000_000 } },
            _cluster.World.SoonEnough, CallRetry.UntilAnswered, (_, result, _) => granted.SetResult(new(result.Id)));
        return _cluster.World.Run(granted.Task);
    }
}
