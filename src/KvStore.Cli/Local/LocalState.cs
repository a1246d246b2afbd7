using System.Diagnostics;
using System.Text.Json.Serialization;
using KvStore.Cli.Platform;

namespace KvStore.Cli.Local;

/// <summary>The contents of `cluster.json`, in which `kvctl local` tracks the nodes that it started.</summary>
internal sealed record LocalState(int Version, string Token, int BasePort, List<LocalNode> Nodes)
{
    public const int CurrentVersion = 1;

    /// <summary>The node of a `local add` that has not finished. Repeating the command resumes with it.</summary>
    public int? JoiningNode { get; init; }

    /// <summary>Null if the cluster was created without regions.</summary>
    public LocalRegions? Regions { get; init; }

    /// <summary>Null if the cluster was created without encryption.</summary>
    public string? EncryptionKeyFile { get; init; }
}

/// <summary>A node of the local cluster. <see cref="ProcessId"/> is 0 while the node is stopped.</summary>
internal sealed record LocalNode(int NodeId, int ProcessId, string ClientAddress, string PeerAddress,
    string HttpAddress, string ConfigFile, string LogFile)
{
    public string? Region { get; init; }
    public string? Zone { get; init; }

    /// <summary>Distinguishes the node's process from a later one with the same id, on systems without /proc.</summary>
    public DateTime? ProcessStart { get; init; }

    public LocalNode RunningAs(Process process) =>
        this with { ProcessId = process.Id, ProcessStart = ProcessLookup.StartOf(process) };
}

/// <summary>The contents of the configuration file of an initial member or of a node that joined later.</summary>
internal sealed record NodeConfig(int NodeId, string DataDirectory, string ClientAddress, string PeerAddress,
    string HttpAddress)
{
    /// <summary>An empty node reserves two segments, which would take 128 MiB with the default size.</summary>
    public int WalSegmentMebibytes { get; init; } = 12;
    public bool ConsoleRemoteKeys { get; init; } = true;
    public bool ConsoleWrites { get; init; } = true;
    public string? Token { get; init; }
    public List<InitialMemberConfig>? Founders { get; init; }
    public string? Join { get; init; }
    public string? Region { get; init; }
    public string? Zone { get; init; }
    public string? ClientListenAddress { get; init; }
    public string? PeerListenAddress { get; init; }
    public int? TestRoundTripMilliseconds { get; init; }
    public int? TestJitterMilliseconds { get; init; }
    public int? ElectionTimeoutMinMilliseconds { get; init; }
    public int? ElectionTimeoutMaxMilliseconds { get; init; }
    public string? Tls { get; init; }
    public string? TlsAuthorityFile { get; init; }
    public string? TlsCertificateFile { get; init; }
    public string? TlsKeyFile { get; init; }
    public string? EncryptionKeyFile { get; init; }
}

internal sealed record InitialMemberConfig(int NodeId, string ClientAddress, string PeerAddress, string? Region,
    string? Zone);

[JsonSourceGenerationOptions(WriteIndented = true, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(LocalState))]
[JsonSerializable(typeof(NodeConfig))]
internal sealed partial class LocalJson : JsonSerializerContext;
