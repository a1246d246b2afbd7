using System.Net;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace KvStore.DotNextPeer;

/// <summary>Configures the Raft library.</summary>
internal static class PeerCluster
{
    // With the default of 150 to 300 ms, and even with 1,000 ms, the cluster loses its leader under load when three
    // nodes share two cores.
    private const int ElectionTimeoutMinMilliseconds = 2000;
    private const int ElectionTimeoutMaxMilliseconds = 4000;
    private const int LogChunkBytes = 16 << 20;
    private const int TransmissionBlockBytes = 65_535;

    public static RaftCluster.TcpConfiguration Configuration(PeerOptions options)
    {
        var configuration = new RaftCluster.TcpConfiguration(Address(options.BasePort, options.Node))
        {
            ColdStart = false,
            ConfigurationStorage = null, // The configuration is kept in memory.
            LowerElectionTimeout = ElectionTimeoutMinMilliseconds,
            UpperElectionTimeout = ElectionTimeoutMaxMilliseconds,
            HeartbeatThreshold = 0.2,
            TransmissionBlockSize = TransmissionBlockBytes,
        };
        var storage = (InMemoryClusterConfigurationStorage<EndPoint>)configuration.ConfigurationStorage!;
        var members = storage.CreateInitialConfigurationBuilder();
        for (var node = 1; node <= PeerOptions.Nodes; node++) members.Add(Address(options.BasePort, node));
        members.Build();
        return configuration;
    }

    public static WriteAheadLog.Options LogOptions(PeerOptions options) => new()
    {
        Location = Path.Combine(options.Directory, "log"),
        ChunkSize = LogChunkBytes,
        MemoryManagement = WriteAheadLog.MemoryManagementStrategy.PrivateMemory,
    };

    private static IPEndPoint Address(int basePort, int node) =>
        new(IPAddress.Loopback, PeerOptions.PeerPort(basePort, node));
}
