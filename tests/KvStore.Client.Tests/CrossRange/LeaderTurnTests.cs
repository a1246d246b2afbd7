using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using KvStore.Client.Internal.Transactions.Turns;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests transactions of separate clients that contend for the key "a". The leader of the key's range queues them, and
/// grants a turn to one transaction at a time.
/// </summary>
public sealed class LeaderTurnTests(SingleNode node) : CrossRangeTest(node)
{
    private static readonly ByteString A = ByteString.CopyFromUtf8("a");
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData("a/1")]
    [InlineData("u")]
    public async Task Separate_clients_run_their_bodies_about_once(string second)
    {
        const int clients = 8, each = 16;
        var bodies = 0;
        await Task.WhenAll(Enumerable.Range(0, clients).Select(async _ =>
        {
            await using var client = ConnectWith(new RecordedCalls());
            for (var i = 0; i < each; i++)
                await client.RunAsync(async tx =>
                {
                    Interlocked.Increment(ref bodies);
                    Assert.Equal(await tx.IncrementAsync("a"), await tx.IncrementAsync(second));
                });
        }));
        Assert.Equal($"a={clients * each} {second}={clients * each}", await StoredAsync());
        Assert.InRange(bodies, clients * each, clients * each * 5 / 4);
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_client_that_has_never_conflicted_queues_for_a_contended_key_only(KvTransport transport)
    {
        using var channel = GrpcChannel.ForAddress(Node.Endpoint);
        using var leave = new CancellationTokenSource();
        await ContendAsync(new V1.Kv.KvClient(channel), leave.Token);
        var turns = new TurnCalls();
        await using var client = ConnectWith(turns, transport);

        await client.RunAsync(tx => tx.IncrementAsync("a/1").AsTask());
        Assert.False(turns.First.IsCompleted);
        var run = client.RunAsync(async tx => (await tx.IncrementAsync("a"), tx.Attempt));
        await turns.First.WaitAsync(Patiently.Limit);
        await leave.CancelAsync();
        Assert.Equal((8L, 1), await run);
    }

    [Fact]
    public async Task A_transaction_commits_without_a_turn_if_the_node_refuses_the_call()
    {
        var turns = new TurnCalls { Failure = _ => throw new RpcException(new Status(StatusCode.Unimplemented, "")) };
        await using var client = ConnectWith(turns);
        await LoseConflictAsync(client);
        Assert.Equal((true, "a=11"), (turns.First.IsCompleted, await StoredAsync()));
    }

    [Fact]
    public async Task A_transaction_commits_without_a_turn_if_the_node_sends_no_heartbeat()
    {
        var turns = new TurnCalls { Failure = token => Task.Delay(Timeout.Infinite, token) };
        await using var client = ConnectWith(turns);
        var run = LoseConflictAsync(client);
        await turns.First.WaitAsync(Patiently.Limit);
        _time.AdvanceTo(TimeSpan.FromSeconds(2));
        await run;
        Assert.Equal("a=11", await StoredAsync());
    }

    /// <summary>
    /// Makes the leader report the key "a" as contended. Queues 30 requests for a turn, and writes the value 7 in each
    /// granted turn until a get reports the contention.
    /// </summary>
    private static async Task ContendAsync(V1.Kv.KvClient kv, CancellationToken leave)
    {
        var waiting = Enumerable.Range(0, 30).Select(async _ =>
        {
            var responses = kv.TakeTurn(new() { Key = A }, deadline: DateTime.UtcNow + Hour, cancellationToken: leave)
                .ResponseStream;
            return (await responses.ReadAllAsync(leave).FirstAsync(response => response.Turn != 0, leave)).Turn;
        }).ToList();
        var put = new V1.TransactionPut { Key = A, Value = ByteString.CopyFromUtf8("7") };
        await foreach (var granted in Task.WhenEach(waiting))
        {
            await kv.TransactionAsync(new V1.TransactionRequest
            {
                AcrossRanges = true, Turn = await granted,
                Compares = { new V1.Compare { Key = A, Lease = 0 } },
                Success = { new V1.TransactionOperation { Put = put } },
            }, cancellationToken: leave);
            if ((await kv.GetAsync(new V1.GetRequest { Key = A }, cancellationToken: leave)).Contended) return;
        }
        Assert.Fail("No get has reported the key as contended.");
    }

    /// <summary>
    /// Runs an increment of "a" whose first attempt conflicts, so that the second one requests a turn. The key ends up
    /// with the value 11.
    /// </summary>
    private Task LoseConflictAsync(KvClient client) => client.RunAsync(async tx =>
    {
        await tx.IncrementAsync("a");
        if (tx.Attempt == 1) await StoreAsync("10", "a");
    });

    private KvClient ConnectWith(Interceptor interceptor, KvTransport transport = KvTransport.Session) =>
        new([Node.Endpoint], new KvClientOptions { Timeout = Patiently.Limit, Transport = transport },
            address => new InterceptedChannel(address, interceptor)) { HotKeys = new HotKeys(_time) };
}
