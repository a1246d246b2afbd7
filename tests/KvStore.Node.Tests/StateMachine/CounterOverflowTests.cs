using Google.Protobuf;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

public sealed class CounterOverflowTests
{
    [Fact]
    public void A_put_cannot_set_a_version_that_later_writes_could_wrap()
    {
        var put = new Command { Put = new Put { Key = Bytes("b"), Version = ulong.MaxValue } };
        var refusal = CommandValidator.Check(Batch(put).ToByteArray(), CommandLimits.Default, out _);
        Assert.Contains("put.version", refusal?.Message, StringComparison.Ordinal);
        put.Put.Version = CounterLimits.ValueMax;
        Assert.Null(CommandValidator.Check(Batch(put).ToByteArray(), CommandLimits.Default, out _));
    }

    /// <summary>
    /// A key's version overflows and wraps around if the log entry has no cluster version, because a replica of an
    /// earlier release may apply the same entry. With cluster version 3, the key's version stays at its maximum.
    /// </summary>
    [Theory]
    [InlineData(0U, 1UL)]
    [InlineData(3U, ulong.MaxValue)]
    public void The_entry_decides_whether_a_version_saturates(uint clusterVersion, ulong expected)
    {
        using var group = WithRange(out _);
        group.Apply(new Command { Put = new Put { Key = Bytes("b"), Version = ulong.MaxValue } });
        var writes = Batch(Put("b", "1"), Txn.Command(Txn.Of(Txn.Put("b", "2"), Txn.Get("b"))));
        var results = group.Apply(new EntryPayload { ClusterVersion = clusterVersion, Ranges = { writes } });
        Assert.True(group.Store.TryGetNewest("b"u8, out var state));
        Assert.Equal((expected, expected), (state.Version, results[1].Response().Results[1].Get.Kvs[0].Version));
    }

    [Theory]
    [InlineData(0U, false)]
    [InlineData(3U, true)]
    public void A_key_with_a_wrapped_version_exists_from_cluster_version_3_on(uint clusterVersion, bool expected)
    {
        using var group = WithRange(out _);
        group.Apply(new Command { Put = new Put { Key = Bytes("b"), Version = ulong.MaxValue } });
        group.Apply(Put("b", "wraps"));
        var exists = new Transaction { Compares = { new Compare { Key = Bytes("b"), Exists = true } } };
        var entry = new EntryPayload { ClusterVersion = clusterVersion, Ranges = { Batch(Txn.Command(exists)) } };
        Assert.Equal(expected, group.Apply(entry).Single().Flag);
    }

    [Fact]
    public void A_group_without_lease_ids_refuses_a_grant_and_keeps_running()
    {
        using var group = WithRange(out _);
        group.Apply(new GroupCommand { StartAbove = new StartAbove { LeaseNumber = (1UL << 43) - 1 } });
        var grant = new GroupCommand { GrantLease = new GrantLease { TimeToLiveUs = 1_000_000 } };
        Assert.Equal(CommandStatus.FailedPrecondition, group.Apply(grant).Single().Status);
    }

    [Fact]
    public void The_greatest_sequence_is_refused_and_one_that_was_already_logged_can_be_checkpointed()
    {
        using var group = WithRange(out var session);
        var put = Put("b", "1");
        group.Apply(session, ulong.MaxValue, put, lowestAwaited: ulong.MaxValue);
        Assert.Single(group.Machine.CaptureState().Sessions.Single().Results);
        var refusal = CommandValidator.Check(Batch(session, 1, put).ToByteArray(), CommandLimits.Default, out _);
        Assert.Contains("cannot overflow", refusal?.Message, StringComparison.Ordinal);
    }
}
