using System.Text;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Http;

/// <summary>
/// Makes the calls with which a node of release 0.6.0 grants a rate limiter's permit, and then retries the HTTP request
/// at the current node, as happens in a rolling upgrade. These calls and their write ids must never be changed.
/// </summary>
public sealed class ReleasedReplayTests(SingleNode node) : IClassFixture<SingleNode>
{
    private const string Body = """{"limit":5,"windowMs":3600000}""";

    [Theory]
    [InlineData(0, 1)]
    [InlineData(0, 2)]
    [InlineData(3, 1)]
    [InlineData(3, 2)]
    public async Task A_grant_that_an_earlier_release_began_or_completed_is_counted_once(int given, int callsMade)
    {
        await Patiently.UntilAsync(() => node.Server.Node!.Map!.ClusterVersion == ClusterVersions.Newest, "upgraded");
        using var channel = GrpcChannel.ForAddress(node.Endpoint);
        using var http = new HttpClient();
        await using var sdk = await node.ConnectAsync();
        var (kv, api) = (new Kv.KvClient(channel), new ApiClient(http, node.Endpoint));
        var name = $"sms-{given}-{callsMade}";
        var (path, key) = ($"rate-limiters/{name}/acquire", ByteString.CopyFromUtf8($"limits/{name}"));
        var label = $"{await sdk.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1), options: null)} ";
        if (given > 0) await sdk.PutAsync($"limits/{name}", $"{label}{given}");

        await RunAsync(1, new() { Get = new() { Key = key } });
        if (callsMade == 2) await (given == 0 ? OpenWindowAsync() : CountAsync());

        var retry = (await api.PostAsync(path, Body, $"Idempotency-Key: {name}")).Expect(200);
        Assert.Equal(("true", $"{4 - given}"), (retry["granted"], retry["remaining"]));
        var next = (await api.PostAsync(path, Body)).Expect(200);
        Assert.Equal(("true", $"{3 - given}"), (next["granted"], next["remaining"]));

        Task OpenWindowAsync() => kv.CompareAndSwapAsync(new()
        {
            Key = key, NewValue = ByteString.CopyFromUtf8($"{label}1"), WriteId = IdOf(name, path, 2),
        }).ResponseAsync;

        Task CountAsync()
        {
            var increment = new BoundedIncrement { Delta = 1, Maximum = 5, Label = ByteString.CopyFromUtf8(label) };
            return RunAsync(2, new() { Put = new() { Key = key, Update = new() { Increment = increment } } });
        }

        Task RunAsync(uint position, TransactionOperation operation) =>
            kv.TransactionAsync(new() { Success = { operation }, WriteId = IdOf(name, path, position) }).ResponseAsync;
    }

    private static WriteId IdOf(string idempotencyKey, string path, uint position)
    {
        var fingerprint = (uint)Hash(0, "POST", $"/v1/keyspaces/default/{path}", "", "", "", Body);
        var first = (1UL << 32 | fingerprint) << 8;
        return new()
        {
            SessionGroup = (uint)Hash(1, "", idempotencyKey) | 1U << 31, SessionIndex = Hash(2, "", idempotencyKey),
            LowestAwaited = first, Sequence = first + position,
        };
    }

    private static ulong Hash(ulong seed, params string[] parts) =>
        parts.Aggregate(seed, (hash, part) => StableHash.Compute(Encoding.UTF8.GetBytes(part), hash));
}
