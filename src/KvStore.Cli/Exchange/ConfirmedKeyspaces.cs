using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// The keyspaces of a cluster map that the meta group has confirmed. A command that denies a keyspace, or that covers
/// all of them, needs this type, because the map of a node that is cut off may be outdated.
/// </summary>
internal sealed class ConfirmedKeyspaces
{
    private ConfirmedKeyspaces(KvClusterMap map) => Map = map;

    public KvClusterMap Map { get; }

    /// <summary>The names of all keyspaces that are not being dropped.</summary>
    public IReadOnlyList<string> LiveNames =>
    [
        .. Map.Ranges.Select(range => range.Keyspace).Distinct().Where(name => Find(name) is not { IsDropping: true }),
    ];

    /// <exception cref="KvUnavailableException">The meta group has no quorum.</exception>
    public static async Task<ConfirmedKeyspaces> ReadAsync(IKvClient client, CancellationToken cancellationToken) =>
        new(await client.Cluster.CurrentMapAsync(cancellationToken));

    public KvKeyspaceInfo? Find(string name) => Map.Keyspaces.FirstOrDefault(keyspace => keyspace.Name == name);
}
