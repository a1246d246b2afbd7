using Aspire.Hosting.ApplicationModel;

namespace KvStore.Aspire.Hosting;

/// <summary>A single KvStore node that the app host runs as a local process on loopback addresses.</summary>
public sealed class KvStoreResource : ExecutableResource, IResourceWithConnectionString
{
    internal const string ClientEndpointName = "client", PeerEndpointName = "peer", HttpEndpointName = "http";

    internal KvStoreResource(string name, string command, string workingDirectory)
        : base(name, command, workingDirectory) => ClientEndpoint = new EndpointReference(this, ClientEndpointName);

    /// <summary>The endpoint of the gRPC API.</summary>
    public EndpointReference ClientEndpoint { get; }

    /// <summary>The connection string, <c>http://HOST:PORT</c>.</summary>
    public ReferenceExpression ConnectionStringExpression =>
        ReferenceExpression.Create($"http://{ClientEndpoint.Property(EndpointProperty.HostAndPort)}");

    /// <summary>The directory that keeps the data between runs, or null for a temporary directory.</summary>
    public string? DataDirectory { get; internal set; }

    /// <summary>Whether the command is an installed server instead of the one in the app host's output.</summary>
    internal bool UsesInstalledServer { get; set; }
}
