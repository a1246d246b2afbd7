namespace KvStore.Cli.Certificates;

internal static class NodeHosts
{
    /// <summary>The host names and addresses by which a node is reached from its own machine.</summary>
    public static readonly string[] OwnMachine = ["localhost", "127.0.0.1", "::1"];
}
