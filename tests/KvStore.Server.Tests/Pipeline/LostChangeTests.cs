using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Methods;
using KvStore.Server.Time;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>After a forwarded change has lost its answer, no refusal may claim that nothing changed.</summary>
public sealed class LostChangeTests(PipelineNode node) : IClassFixture<PipelineNode>
{
    [Theory]
    [InlineData(NodeErrorCode.FailedPrecondition)]
    [InlineData(NodeErrorCode.NotFound)]
    [InlineData(NodeErrorCode.ResourceExhausted)]
    public async Task The_refusal_of_a_repeated_creation_keeps_its_cause_and_admits_an_effect(NodeErrorCode code)
    {
        using var router = new Router(node.Home.Server.Node!, new BootTimeSource(), tls: null, static _ => false);
        var context = FakeRequest.ContextOf(MethodTable.Of<CreateKeyspaceRequest, KeyspaceDescriptor>());
        var attempts = new Queue<Exception>(
        [
            new RpcException(new Status(StatusCode.Unavailable, "the response has ended")),
            new NodeException(code, "refused"),
        ]);

        var failure = await Assert.ThrowsAsync<NodeException>(() => router.ServeAsync(context,
            new CreateKeyspaceRequest { RequestId = 1 }, new Routing(ReplicaRequirement.Leader), () => GroupId.Meta,
            group => group, _ => Task.FromException<KeyspaceDescriptor>(attempts.Dequeue())));

        Assert.Equal((code, "refused", true),
            (failure.Error.Code, failure.Error.Message, failure.Error.OutcomeUnknown));
    }

    [Fact]
    public void No_change_of_the_cluster_map_is_repeated_without_a_trace() => Assert.DoesNotContain(MethodTable.All,
        method => method is { ServedBy: ServedBy.MetaLeader, Effect: CallEffect.Idempotent });
}
