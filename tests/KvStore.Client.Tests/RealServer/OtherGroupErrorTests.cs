using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;
using Lock = KvStore.Protocol.V1.Locking.Lock;

namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// Tests the errors that a gRPC client gets for using a lease or a session in the wrong Raft group. The remedy that
/// each error suggests must work.
/// </summary>
public sealed partial class OtherGroupErrorTests(SingleNode node) : IClassFixture<SingleNode>, IAsyncLifetime
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    /// <summary>A range of the default keyspace whose group does not own the locks.</summary>
    private RangeDescriptor _range = null!;

    private Kv.KvClient Keys => new(_channel);

    private ByteString Key => ByteString.CopyFrom([.. _range.Start, 0]);

    public async Task InitializeAsync()
    {
        var ranges = (await new Cluster.ClusterClient(_channel).GetMapAsync(new GetMapRequest())).Ranges;
        var locks = ranges.Single(each => each.Keyspace == "system").Group;
        _range = ranges.First(each => each.Keyspace == "default" && each.Group != locks);
    }

    public Task DisposeAsync()
    {
        _channel.Dispose();
        return Task.CompletedTask;
    }

    [Fact]
    public async Task A_lock_names_the_arguments_that_give_a_suitable_lease_and_session()
    {
        var (leases, locks) = (new Lease.LeaseClient(_channel), new Lock.LockClient(_channel));
        var grant = new LeaseGrantRequest { TtlMs = 600_000, NearKey = Key };
        var acquire = new AcquireLockRequest
        {
            Name = "reports", Lease = (await leases.GrantAsync(grant)).Lease, WriteId = await OpenAsync(Key, ""),
        };

        var error = await ErrorOfAsync(locks.AcquireAsync(acquire));
        Assert.Equal(ErrorCode.LeaseElsewhere, error.Code);
        (grant.NearKey, grant.Keyspace) = RemedyOf(error);
        acquire.Lease = (await leases.GrantAsync(grant)).Lease;

        error = await ErrorOfAsync(locks.AcquireAsync(acquire));
        Assert.Equal(ErrorReason.SessionElsewhere, error.Reason);
        var (key, keyspace) = RemedyOf(error);
        acquire.WriteId = await OpenAsync(key, keyspace);
        Assert.True((await locks.AcquireAsync(acquire)).Acquired);
    }

    [Fact]
    public async Task A_session_of_another_group_is_not_called_expired()
    {
        var id = await OpenAsync(ByteString.CopyFromUtf8("lock/a"), "system");
        var unary = await ErrorOfAsync(Keys.PutAsync(new PutRequest { Key = Key, WriteId = id }));
        var batch = new Batch
        {
            Route = new Route { RangeId = _range.RangeId, Epoch = _range.Epoch },
            SessionGroup = id.SessionGroup, SessionIndex = id.SessionIndex, LowestAwaited = 1,
            Operations = { new Operation { Id = 1, Sequence = 1, Put = new PutRequest { Key = Key } } },
        };
        using var stream = Keys.Session();
        await stream.RequestStream.WriteAsync(new SessionRequest { Batches = { batch } });
        var streamed = (await stream.ResponseStream.ReadAllAsync().SelectMany(each => each.Results).FirstAsync()).Error;

        Assert.Equal((true, false), (unary.OutcomeUnknown, streamed.OutcomeUnknown));
        Assert.All([unary, streamed], error =>
        {
            Assert.Equal((ErrorCode.SessionExpired, ErrorReason.SessionElsewhere), (error.Code, error.Reason));
            Assert.Contains($"{id.SessionGroup}, but this write belongs to group {_range.Group}", error.Message);
            Assert.DoesNotContain("expired", error.Message);
        });

        id.SessionGroup = _range.Group;
        id.SessionIndex += 1_000_000;
        var unknown = await ErrorOfAsync(Keys.PutAsync(new PutRequest { Key = Key, WriteId = id }));
        Assert.Contains("expired", unknown.Message);
    }

    private async Task<WriteId> OpenAsync(ByteString key, string keyspace)
    {
        var session = await Keys.OpenSessionAsync(new OpenSessionRequest { Key = key, Keyspace = keyspace });
        return new WriteId
        {
            SessionGroup = session.SessionGroup, SessionIndex = session.SessionIndex, Sequence = 1, LowestAwaited = 1,
        };
    }

    private static async Task<Error> ErrorOfAsync<T>(AsyncUnaryCall<T> call) => Error.Parser.ParseFrom(
        (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).Trailers.GetValueBytes("kvstore-error-bin"));

    private static (ByteString Key, string Keyspace) RemedyOf(Error error)
    {
        Assert.Matches(Remedy(), error.Message);
        var arguments = Remedy().Match(error.Message).Groups;
        return (ByteString.CopyFromUtf8(arguments[1].Value), arguments[2].Value);
    }

    [GeneratedRegex("key = \"(.*)\" and keyspace = \"(.*)\"")]
    private static partial Regex Remedy();
}
