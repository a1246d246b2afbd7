using System.Text;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Backups;
using KvStore.Server.Http.Json;
using KvStore.StateMachine.Placement;
using NodeState = KvStore.Protocol.V1.NodeState;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Lists the nodes, and manages keyspaces. A drop is not a DELETE of the keyspace's path, because a client
/// that resolves ".." would turn the deletion of the key "../../NAME" into that request.
/// </summary>
internal static class ClusterEndpoints
{
    public static async Task ListNodesAsync(HttpCall call)
    {
        var map = await call.CallAsync<GetMapRequest, Protocol.V1.ClusterMap>(new()).ConfigureAwait(false);
        var serving = map.Nodes.Where(
            node => node is { State: NodeState.Active or NodeState.Draining, ClientAddress.Length: > 0 });
        await call.SendJsonAsync(json =>
        {
            json.WriteString("clusterId", map.ClusterId);
            json.WriteString("role", StandbyService.NameOf(map.Role));
            json.WriteStartArray("predecessorIds");
            foreach (var id in map.Role?.PredecessorIds ?? []) json.WriteStringValue(id);
            json.WriteEndArray();
            json.WriteObjects("nodes", serving, node =>
            {
                json.WriteInteger("id", node.NodeId);
                json.WriteString("address", node.ClientAddress);
                if (node.Region.Length > 0) json.WriteString("region", node.Region);
                if (node.Zone.Length > 0) json.WriteString("zone", node.Zone);
            });
        }).ConfigureAwait(false);
    }

    public static async Task CreateKeyspaceAsync(HttpCall call)
    {
        var request = await call.ReadJsonAsync(ReadNewKeyspace).ConfigureAwait(false);
        request.RequestId = RequestIdOf(call, request.Name);
        await call.CallAsync<CreateKeyspaceRequest, Protocol.V1.KeyspaceDescriptor>(request).ConfigureAwait(false);
        call.SendNoContent();
    }

    private static CreateKeyspaceRequest ReadNewKeyspace(JsonInput json)
    {
        var request = new CreateKeyspaceRequest
        {
            Name = json.Text("name") ?? throw json.Missing("name"), IfNotExists = json.Flag("ifNotExists") ?? false,
            QuotaBytes = json.Number("quotaBytes") ?? 0,
            Sharding = json.Choice("sharding") switch
            {
                null or "anywhere" => Sharding.Anywhere,
                "prefix" => Sharding.ByPrefix,
                "never" => Sharding.Never,
                _ => throw json.Invalid("sharding: expected anywhere, prefix or never"),
            },
        };
        if (json.Flag("ownLocks") is { } ownsLocks) request.OwnLocks = ownsLocks;
        return request;
    }

    /// <summary>Clients derive their lock names from the response, even from a 404, so it is linearizable.</summary>
    public static async Task DescribeKeyspaceAsync(HttpCall call)
    {
        var response = await call.CallAsync<DescribeKeyspaceRequest, DescribeKeyspaceResponse>(
            new() { Name = call.Target.Keyspace, IdentityOnly = true }).ConfigureAwait(false);
        var keyspace = response.Keyspace ?? throw new ProblemException(
            new Problem(NodeErrorCode.NotFound, $"there is no keyspace '{call.Target.Keyspace}'"));
        await call.SendJsonAsync(json => json.WriteBoolean("ownLocks", keyspace.OwnLocks)).ConfigureAwait(false);
    }

    public static async Task DropKeyspaceAsync(HttpCall call)
    {
        var request = await call.ReadJsonAsync(json => new DropKeyspaceRequest
        {
            Name = call.Target.Keyspace, KeepGrants = json.Flag("keepGrants") ?? false,
        }).ConfigureAwait(false);
        request.RequestId = RequestIdOf(call, request.Name);
        while (await call.CallAsync<DropKeyspaceRequest, DropKeyspaceResponse>(request)
            .ConfigureAwait(false) is { Done: false } progress)
        {
            call.Ended.ThrowIfCancellationRequested();
            (request.KeyspaceId, call.HasEffect) = (progress.KeyspaceId, true);
        }
        call.SendNoContent();
    }

    /// <summary>
    /// Returns the number by which the cluster recognizes a repeated request. It replaces the session of an idempotency
    /// key, which would be stored in the keyspace itself.
    /// </summary>
    private static ulong RequestIdOf(HttpCall call, string keyspace)
    {
        var headers = call.Http.Request.Headers;
        return 1 | (headers["Idempotency-Key"] is [{ Length: > 0 } key]
            ? StableHash.Compute(Encoding.UTF8.GetBytes($"{keyspace}\n{key}\n{headers["Idempotency-Sequence"]}"), 0)
            : (ulong)Ambient.Random.NextInt64());
    }
}
