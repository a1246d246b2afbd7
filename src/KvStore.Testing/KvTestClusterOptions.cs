using KvStore.Client;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Testing;

/// <summary>Settings of a <see cref="KvTestCluster"/>.</summary>
public sealed record KvTestClusterOptions
{
    /// <summary>The largest number of nodes.</summary>
    public const int NodesMax = 9;

    /// <summary>
    /// The number of nodes, from 1 to <see cref="NodesMax"/>. The default is 1. Three nodes tolerate the loss of one.
    /// </summary>
    public int Nodes { get; init; } = 1;

    /// <summary>
    /// How long the cluster waits for a node to become ready, and the default timeout of its clients' calls. The
    /// default of 60 s is long, so that tests pass on a busy machine.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The factory for the loggers of the nodes and the clients, or null to log nothing.</summary>
    public ILoggerFactory? LoggerFactory { get; init; }

    /// <summary>
    /// Changes the settings of each node, for example <c>node => node with { HistorySecondsKept = 5 }</c>. Leave the
    /// addresses, the node id and the initial members unchanged.
    /// </summary>
    public Func<KvStoreServerOptions, KvStoreServerOptions>? ConfigureNode { get; init; }

    /// <summary>Changes the options of every client that the cluster creates.</summary>
    public Action<KvClientOptions>? ConfigureClient { get; init; }
}
