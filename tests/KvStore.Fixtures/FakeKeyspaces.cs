using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Fixtures;

/// <summary>Confirms whether the fake cluster has a keyspace.</summary>
internal sealed class FakeKeyspaces(FakeCluster cluster) : Keyspaces.KeyspacesBase
{
    public override Task<DescribeKeyspaceResponse> Describe(DescribeKeyspaceRequest request, ServerCallContext context)
    {
        var exists = cluster.State.Ranges.Any(range => range.Keyspace == request.Name);
        var keyspace = exists ? new KeyspaceDescriptor { Name = request.Name } : null;
        return Task.FromResult(new DescribeKeyspaceResponse { Keyspace = keyspace });
    }
}
