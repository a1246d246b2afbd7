using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// Sends each write once to any node, as a generated gRPC client does. The write must apply at most once, and not at
/// all if its error says so. The SDK's sessions and retries would hide a node's wrong answer.
/// </summary>
internal sealed class PlainCalls(StackWorld world) : Workload(world)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private readonly Receipts _receipts = new(world, "plain");

    public override async Task PrepareAsync(Caller caller)
    {
        foreach (var zone in Zones)
            await caller.Client.PutAsync($"{zone}/plain/large", new string('x', Peer.FrameBytesLimit));
    }

    public override async Task StepAsync(Caller caller)
    {
        var (receipt, site) = (_receipts.NewKey(), World.Primary);
        var (node, began) = (World.Random.Pick(site.Cluster.Nodes), World.Now);
        var address = site.AddressOf(node.Id);
        var key = ByteString.CopyFromUtf8(receipt);
        var read = World.Random.Chance(50) ? key : ByteString.CopyFromUtf8($"{receipt[0]}/plain/large");
        var request = new TransactionRequest
        {
            Keyspace = "default", AcrossRanges = true,
            Compares = { new Compare { Key = key, Relation = CompareRelation.Equal, Version = 0 } },
            Success = { Put("1"), new TransactionOperation { Get = new() { Key = read } } }, Failure = { Put("2") },
        };
        using var channel = new NetworkChannel(World, World.Application, $"http://{address}");
        try
        {
            await new Kv.KvClient(channel)
                .TransactionAsync(request, deadline: (World.Application.GetUtcNow() + Timeout).UtcDateTime);
            _receipts.Record(receipt, null);
        }
        catch (RpcException e)
        {
            var failure = FailureReader.Read(e, address);
            var outcome = failure.OutcomeUnknown ? KvOutcome.Unknown : KvOutcome.NotApplied;
            Require(failure.IsTransient, () => $"the write of {receipt} has failed: {failure.Message}");
            var needs = CallNeeds.Of(CallKind.Write, receipt, read.ToStringUtf8());
            // The timeout is much shorter than the bound of a call, so a slow disk or a starved node can exceed it.
            var isExcused = Excuses.MayFailOnce(node, needs, began, failure.Message)
                || (World.Now - began > Timeout * 0.9 && Excuses.HadFault(node, needs, began));
            if (!isExcused)
                site.Progress.Check($"the plain write of {receipt} has failed: {failure.Message}", began: null,
                    ProgressCheck.CallBound, needs);
            _receipts.Record(receipt, FailureTranslation.ToException(failure, failure.Message, outcome));
        }

        TransactionOperation Put(string times) =>
            new() { Put = new() { Key = key, Value = ByteString.CopyFromUtf8(times) } };
    }

    public override Task FinishAsync(KvClient client) => _receipts.CheckAsync(client);
}
