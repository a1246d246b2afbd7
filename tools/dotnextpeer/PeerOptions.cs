using System.Globalization;

namespace KvStore.DotNextPeer;

/// <summary>The options of one of the three nodes.</summary>
internal sealed record PeerOptions(int Node, int BasePort, string Directory)
{
    public const int Nodes = 3;

    public const string Usage = """
        One of three nodes of a key-value store on DotNext.Net.Cluster, for tools/bench --peer dotnext. It speaks the part of etcd's API that the benchmark calls.

        dotnextpeer NODE BASE_PORT DIRECTORY

          NODE         1, 2 or 3
          BASE_PORT    clients of node N on BASE_PORT + N, other nodes on BASE_PORT + 10 + N, on 127.0.0.1
          DIRECTORY    the node's log

        The leader alone answers; the others say FAILED_PRECONDITION. A put is answered when the leader has it on disk and another node has it in memory: DotNext's followers answer before
        they sync an entry, etcd's and KvStore's after. A get makes a round to the other nodes first, as etcd's does. Values are in memory, and no snapshots are taken.
        """;

    public int ClientPort => BasePort + Node;

    public static int PeerPort(int basePort, int node) => basePort + 10 + node;

    /// <exception cref="ArgumentException">An argument is missing or out of range.</exception>
    public static PeerOptions Parse(string[] args)
    {
        if (args.Length != 3)
            throw new ArgumentException($"expected NODE BASE_PORT DIRECTORY, got {args.Length} arguments");
        return new PeerOptions(Number("NODE", args[0], 1, Nodes), Number("BASE_PORT", args[1], 1024, 65_000), args[2]);
    }

    private static int Number(string name, string text, int min, int max) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
            && number <= max
            ? number
            : throw new ArgumentException($"{name} is '{text}'; expected a number from {min} to {max}");
}
