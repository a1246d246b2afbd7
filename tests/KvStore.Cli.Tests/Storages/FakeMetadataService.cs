using System.Net;
using System.Net.Sockets;
using System.Runtime.CompilerServices;

namespace KvStore.Cli.Tests.Storages;

/// <summary>
/// A fake EC2 instance metadata service for the whole test process. It is installed before the AWS SDK reads its
/// settings, so any metadata lookup stays on loopback, where a test can detect it.
/// </summary>
internal static class FakeMetadataService
{
    /// <summary>The environment variable that disables the AWS SDK's metadata lookups for the whole process.</summary>
    public const string Switch = "AWS_EC2_METADATA_DISABLED";

    private static readonly TcpListener Listener = new(IPAddress.Loopback, 0);

    public static string Endpoint => $"http://{Listener.LocalEndpoint}";

    public static string? SwitchAtStart { get; private set; }

    public static bool WasContacted => Listener.Pending();

    [ModuleInitializer]
    internal static void Start()
    {
        Listener.Start();
        SwitchAtStart = Environment.GetEnvironmentVariable(Switch);
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_SERVICE_ENDPOINT", Endpoint);
        Environment.SetEnvironmentVariable("AWS_CSM_ENABLED", "false");
    }
}
