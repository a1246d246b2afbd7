using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// Tests that a node can forward empty replies. Protobuf encodes a message whose fields all have default values as zero
/// bytes.
/// </summary>
public sealed class ForwardedCallTests
{
    private static readonly Marshaller<byte[]> Raw = Marshallers.Create<byte[]>(bytes => bytes, bytes => bytes);

    /// <summary>Each group has one replica, so one of the two nodes forwards each call.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_unary_call_is_answered_by_every_node_of_an_empty_cluster()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        using GrpcChannel first = GrpcChannel.ForAddress(nodes.Endpoints[0]),
            second = GrpcChannel.ForAddress(nodes.Endpoints[1]);
        // The migration calls come first, because their replies are empty only while the keyspace is empty.
        var methods = new[] { typeof(Kv), typeof(KvStore.Etcd.V3.KV) }.SelectMany(type => type.Assembly.GetTypes())
            .Select(type => type.GetProperty("Descriptor"))
            .Where(each => each?.PropertyType == typeof(ServiceDescriptor))
            .SelectMany(property => ((ServiceDescriptor)property!.GetValue(null)!).Methods)
            .Where(method => !method.IsClientStreaming && !method.IsServerStreaming)
            .OrderBy(method => method.Service.Name != "Migration");

        var outcomes = new List<(string Call, Status Status)>();
        foreach (var method in methods)
            foreach (var channel in (GrpcChannel[])[first, second])
                outcomes.Add((method.FullName, await CallAsync(channel, method, key: $"k{outcomes.Count}")));

        Assert.DoesNotContain(outcomes,
            each => each.Status is { StatusCode: StatusCode.Internal }
                or { Detail: "Exception was thrown by handler." });
        string[] emptyResults = ["kvstore.v1.Migration.Describe", "kvstore.v1.Kv.Transaction", "etcdserverpb.KV.Txn"];
        foreach (var call in emptyResults)
            Assert.Equal(2, outcomes.Count(each => each.Call == call && each.Status.StatusCode == StatusCode.OK));
    }

    /// <summary>Sends a request that names only the keyspace "etcd" and a key.</summary>
    private static async Task<Status> CallAsync(GrpcChannel channel, MethodDescriptor method, string key)
    {
        var request = method.InputType.Parser.ParseFrom(ByteString.Empty);
        foreach (var field in method.InputType.Fields.InDeclarationOrder().Where(field => !field.IsRepeated))
        {
            if (field is { Name: "keyspace", FieldType: FieldType.String }) field.Accessor.SetValue(request, "etcd");
            if (field is { Name: "key" or "name", FieldType: FieldType.Bytes })
                field.Accessor.SetValue(request, ByteString.CopyFromUtf8(key));
        }
        // A failed comparison without operations has an empty result.
        if (request is TransactionRequest transaction)
            transaction.Compares.Add(new Compare { Key = ByteString.CopyFromUtf8(key), Exists = true });
        try
        {
            await channel.CreateCallInvoker().AsyncUnaryCall(
                new Method<byte[], byte[]>(MethodType.Unary, method.Service.FullName, method.Name, Raw, Raw), null,
                new CallOptions(deadline: DateTime.UtcNow + Patiently.Limit), request.ToByteArray());
            return Status.DefaultSuccess;
        }
        catch (RpcException e)
        {
            return e.Status;
        }
    }
}
