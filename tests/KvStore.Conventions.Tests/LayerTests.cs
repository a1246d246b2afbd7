namespace KvStore.Conventions.Tests;

/// <summary>The layers of the node and of the server. A folder uses only its own layer and lower ones.</summary>
public sealed class LayerTests
{
    private static readonly ProjectLayers Node = new("Node",
    [
        ["Admission", "Measures", "Memory", "Startup", "Time", "Transport", "Workers"],
        ["Apply", "Checkpoints", "Consensus", "Disk", "Health", "Replicas", "Snapshots", "NodeServices.cs",
            "WriteBatch.cs"],
        ["Calls", "Forwarding", "Leases", "Locks", "Reads", "Routing", "SnapshotReads", "Transactions", "Users",
            "Watches", "Writes"],
        ["Backups", "Balancing", "Expiry", "HandOffs", "Indexes", "Keyspaces", "Leadership", "Membership",
            "Reconciliation", "Repair", "Reports", "Scrubbing"],
        ["Runtime", "KvNode.cs", "NodeRuntime.cs", "NodeStatus.cs"],
    ]);

    private static readonly ProjectLayers Server = new("Server",
    [
        ["Configuration", "Connections", "Encryption", "Identity", "Logging", "Peers", "Platform", "Regions", "Stalls",
            "Time", "Tls", "Workers", "ServerLogMessages.cs"],
        ["Access", "Accounts", "Audit", "Batches", "Forwarding", "Issuers", "Memory", "Methods", "Overload",
            "Pipeline", "RateLimits", "Requests", "Telemetry"],
        ["Backups", "Diagnostics", "Etcd", "Guards", "Indexes", "Keys", "Keyspaces", "Leases", "Locks", "Membership",
            "Metrics", "Migration", "Ranges", "Session", "UserManagement", "Watches"],
        ["EtcdGateway", "Frames", "Grpc", "Health", "Http", "Salvage", "WebConsole"],
        ["Api", "Hosting", "Startup", "KvStoreNodeExtensions.cs", "KvStoreNodeHealthExtensions.cs", "KvStoreServer.cs",
            "Program.cs"],
    ]);

    [Fact]
    public void The_tables_list_every_folder_and_nothing_that_is_gone() =>
        Assert.All([Node, Server], project => Assert.Empty(project.UnlistedFolders.Concat(project.MissingParts)));

    [Fact]
    public void No_file_of_the_node_uses_a_higher_layer() => Assert.Empty(Node.UpwardUses);

    /// <summary>The pipeline looks up the declarations of methods, whose rows also name their handlers.</summary>
    [Fact]
    public void Only_the_lookup_of_methods_uses_a_higher_layer_of_the_server() =>
        Assert.Equal(["src/KvStore.Server/Methods/MethodTable.cs uses Api"], Server.UpwardUses);

    [Theory]
    [InlineData("using KvStore.Node.Balancing;", "Balancing")]
    [InlineData("using static KvStore.Node.Balancing.Planner;", "Balancing")]
    [InlineData("Node.Balancing.Balancer balancer;", "Balancing")]
    [InlineData("Balancing.Balancer balancer;", "Balancing")]
    [InlineData("Transactions.Turns.HotKeyScheduler turns;", "Transactions")]
    [InlineData("KvNode node;", "KvNode.cs")]
    [InlineData("KvStore.Node.ReplicaStatus status;", "NodeStatus.cs")]
    public void A_use_is_found_however_it_is_written(string code, string part) =>
        Assert.Equal([part], Node.PartsUsedBy(code));
}
