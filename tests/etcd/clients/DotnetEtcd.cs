// Exercises NuGet's dotnet-etcd, a gRPC client. The argument is a comma-separated list of endpoints.
#:package dotnet-etcd@10.0.0
#:property PublishAot=false

using System.Runtime.CompilerServices;
using System.Threading.Channels;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using V3Electionpb;
using V3Lockpb;

using var client = new EtcdClient(args[0],
    configureChannelOptions: options => options.Credentials = ChannelCredentials.Insecure);

await client.PutAsync("/net/a", "1");
await client.PutAsync("/net/b", "2");
Check(await client.GetValAsync("/net/a") == "1");
Check((await client.GetRangeAsync("/net/")).Count == 2);
Check((await client.DeleteRangeAsync("/net/")).Deleted == 2);

var create = new TxnRequest
{
    Compare = { new Compare { Key = Bytes("/net/t"), Target = Compare.Types.CompareTarget.Version, Version = 0 } },
    Success = { new RequestOp { RequestPut = new PutRequest { Key = Bytes("/net/t"), Value = Bytes("1") } } },
};
Check((await client.TransactionAsync(create)).Succeeded);
Check(!(await client.TransactionAsync(create)).Succeeded);

var responses = Channel.CreateUnbounded<WatchResponse>();
await client.WatchAsync(new WatchRequest { CreateRequest = new() { Key = Bytes("/net/w") } },
    (WatchResponse response) => { responses.Writer.TryWrite(response); });
Check((await responses.Reader.ReadAsync()).Created);
await client.PutAsync("/net/w", "1");
Check((await responses.Reader.ReadAsync()).Events[0].Kv.Value == Bytes("1"));

var lease = await GrantAsync();
await client.PutAsync(new PutRequest { Key = Bytes("/net/leased"), Value = Bytes("1"), Lease = lease });
Check((await client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease, Keys = true })).Keys.Count == 1);
await client.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease });
Check((await client.GetAsync("/net/leased")).Count == 0);

var held = await client.LockAsync(new LockRequest { Name = Bytes("/net/lock"), Lease = await GrantAsync() });
var waiting = client.LockAsync(new LockRequest { Name = Bytes("/net/lock"), Lease = await GrantAsync() });
var unlocked = await client.UnlockAsync(new UnlockRequest { Key = held.Key });
Check((await waiting).Header.Revision >= unlocked.Header.Revision);

var name = Bytes("/net/election");
var first = await client.CampaignAsync(
    new CampaignRequest { Name = name, Lease = await GrantAsync(), Value = Bytes("first") });
var second = client.CampaignAsync(
    new CampaignRequest { Name = name, Lease = await GrantAsync(), Value = Bytes("second") });
Check((await client.LeaderAsync(new LeaderRequest { Name = name })).Kv.Value == Bytes("first"));
await client.ResignAsync(new ResignRequest { Leader = first.Leader });
await client.ProclaimAsync(new ProclaimRequest { Leader = (await second).Leader, Value = Bytes("proclaimed") });
Check((await client.LeaderAsync(new LeaderRequest { Name = name })).Kv.Value == Bytes("proclaimed"));

Console.WriteLine("keys, transactions, watches, leases, locks, elections");

async Task<long> GrantAsync() => (await client.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 })).ID;

static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

static void Check(bool holds, [CallerArgumentExpression(nameof(holds))] string condition = "")
{
    if (!holds) throw new InvalidOperationException($"Expected {condition}.");
}
