using Grpc.Core;
using KvStore.Protocol.V1;
using KeyspacesClient = KvStore.Protocol.V1.Keyspaces.KeyspacesClient;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// The keyspace that a name referred to at some moment during the call, as a node has read it linearizably. The
/// client's cached map may route a call, but only this type can deny a keyspace or decide the names of its locks.
/// </summary>
internal sealed class ConfirmedKeyspace
{
    private readonly string _name;
    private readonly KeyspaceDescriptor? _found;

    private ConfirmedKeyspace(string name, KeyspaceDescriptor? found) => (_name, _found) = (name, found);

    /// <summary>The keyspace's id, or 0 if it does not exist.</summary>
    public ulong Id => _found?.KeyspaceId ?? 0;

    public bool OwnLocks => _found?.OwnLocks ?? false;

    /// <summary>Asks one node. A keyspace that exists can be confirmed without the meta group.</summary>
    /// <exception cref="RpcException">The node has not answered.</exception>
    public static async Task<ConfirmedKeyspace> ReadAsync(string name, CallInvoker node, CallOptions options)
    {
        var request = new DescribeKeyspaceRequest { Name = name, IdentityOnly = true };
        var response = await new KeyspacesClient(node).DescribeAsync(request, options).ConfigureAwait(false);
        return new(name, response.Keyspace);
    }

    /// <summary>Returns the denial of the name, or null if a keyspace has it.</summary>
    /// <param name="droppedId">A keyspace that is known to be dropped although it may still have the name.</param>
    public Failure? Denial(ulong? droppedId) =>
        _found is null ? new(ErrorCode.NotFound, $"there is no keyspace '{_name}'")
        : _found.KeyspaceId == droppedId ? new(ErrorCode.NotFound, $"the keyspace '{_name}' has been dropped") : null;
}
