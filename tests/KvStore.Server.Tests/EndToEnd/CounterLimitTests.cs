using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Backups;
using KvStore.Storage.Engine;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A client cannot set a counter so high that it could wrap.</summary>
public sealed class CounterLimitTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string Reason = "so that the counter cannot overflow";

    [Theory]
    [InlineData(long.MaxValue, 0)]
    [InlineData(0, (1L << 43) - 1)]
    public async Task Start_above_leaves_room_for_revisions_and_lease_ids(long number, long leaseNumber)
    {
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        var request = new Protocol.V1.StartAboveRequest { Number = (ulong)number, LeaseNumber = (ulong)leaseNumber };
        var refusal = await Assert.ThrowsAsync<RpcException>(
            async () => await new Protocol.V1.Backup.BackupClient(channel).StartAboveAsync(request));
        Assert.Equal(StatusCode.InvalidArgument, refusal.StatusCode);
        Assert.Contains(Reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_greatest_lock_sequence_and_proclamation_number_are_refused()
    {
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        var acquire = new AcquireLockRequest { Name = "l", Lease = 1, WriteId = new() { Sequence = ulong.MaxValue } };
        var proclaim = new ProclaimRequest { Name = "l", Token = 1, Number = ulong.MaxValue };
        var elections = new Election.ElectionClient(channel);
        Func<Task>[] calls =
        [
            async () => await elections.CampaignAsync(acquire), async () => await elections.ProclaimAsync(proclaim),
        ];
        foreach (var call in calls)
            Assert.Contains(Reason, (await Assert.ThrowsAsync<RpcException>(call)).Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Only an earlier release can store a key whose version has wrapped to 0, so the test builds the record directly.
    /// </summary>
    [Theory]
    [InlineData(false, 1UL)]
    [InlineData(true, 0UL)]
    public void A_backup_can_tell_a_wrapped_version_from_a_deletion(bool deleted, ulong expected)
    {
        var stored = new Storage.Engine.KeyValue("k"u8.ToArray(), default, new Revision(1), new Revision(2), 0, 0,
            deleted);
        Assert.Equal(expected, BackupService.ToProto(stored, default).Version);
    }
}
