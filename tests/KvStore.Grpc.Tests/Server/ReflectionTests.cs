using Google.Protobuf.Reflection;
using Grpc.Net.Client;
using V1 = Grpc.Reflection.V1;
using V1Alpha = Grpc.Reflection.V1Alpha;

namespace KvStore.Grpc.Tests.Server;

/// <summary>Tests the calls with which tools such as grpcurl list and describe a node's services.</summary>
public sealed class ReflectionTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private static readonly string[] Services =
    [
        "grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection",
        "kvstore.v1.Backup", "kvstore.v1.Cluster", "kvstore.v1.Diagnostics", "kvstore.v1.Election",
        "kvstore.v1.Indexes", "kvstore.v1.Keyspaces", "kvstore.v1.Kv", "kvstore.v1.Lease",
        "kvstore.v1.Lock", "kvstore.v1.Members", "kvstore.v1.Migration",
        "kvstore.v1.Monitoring", "kvstore.v1.Ranges", "kvstore.v1.Recovery", "kvstore.v1.Standby",
        "kvstore.v1.Users", "kvstore.v1.Watch",
    ];

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    public void Dispose() => _channel.Dispose();

    [Fact]
    public async Task All_services_are_listed_and_described_with_all_they_need()
    {
        using var call = new V1.ServerReflection.ServerReflectionClient(_channel).ServerReflectionInfo();
        var listed = await AskAsync(new V1.ServerReflectionRequest { ListServices = "" });
        Assert.Equal(Services,
            listed.ListServicesResponse.Service.Select(service => service.Name).Order(StringComparer.Ordinal));

        foreach (var service in Services)
        {
            // The first file defines the service. Its imports either follow in any order, or are requested by name.
            var files = new Dictionary<string, FileDescriptorProto>();
            var wanted =
                new Queue<V1.ServerReflectionRequest>(
                    [new V1.ServerReflectionRequest { FileContainingSymbol = service }]);
            while (wanted.TryDequeue(out var request))
            {
                foreach (var bytes in (await AskAsync(request)).FileDescriptorResponse.FileDescriptorProto)
                {
                    var file = FileDescriptorProto.Parser.ParseFrom(bytes);
                    if (!files.TryAdd(file.Name, file)) continue;
                    foreach (var import in file.Dependency)
                        wanted.Enqueue(new V1.ServerReflectionRequest { FileByFilename = import });
                }
            }

            Assert.Contains(files.Values,
                file => file.Service.Any(
                    described => $"{file.Package}.{described.Name}" == service && described.Method.Count > 0));
        }

        async Task<V1.ServerReflectionResponse> AskAsync(V1.ServerReflectionRequest request)
        {
            await call.RequestStream.WriteAsync(request);
            var answer = await Expect.NextAsync(call.ResponseStream);
            Assert.Null(answer.ErrorResponse);
            return answer;
        }
    }

    [Fact]
    public async Task Older_tools_are_answered_as_well()
    {
        using var call = new V1Alpha.ServerReflection.ServerReflectionClient(_channel).ServerReflectionInfo();
        await call.RequestStream.WriteAsync(new V1Alpha.ServerReflectionRequest { ListServices = "" });
        Assert.Equal(Services,
            (await Expect.NextAsync(call.ResponseStream)).ListServicesResponse.Service.Select(service => service.Name)
                .Order(StringComparer.Ordinal));
    }
}
