using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using KvStore.Aspire.Hosting.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace KvStore.Aspire.Hosting;

/// <summary>Adds KvStore to an Aspire app host.</summary>
public static class KvStoreAspireHosting
{
    private const string Loopback = "127.0.0.1";

    /// <summary>
    /// Adds a single node for development, without TLS or authentication. The server is part of this package, so it
    /// needs neither an installation nor a container engine. The resource is healthy once the node serves requests.
    /// Its data is deleted when the app host exits, unless <see cref="WithDataDirectory"/> is called.
    /// </summary>
    /// <param name="builder">The app host's builder.</param>
    /// <param name="name">The name of the resource, which is also the name of its connection string.</param>
    /// <param name="port">The port for clients, or null for a free port.</param>
    /// <exception cref="DistributedApplicationException">The app host is being published.</exception>
    public static IResourceBuilder<KvStoreResource> AddKvStore(this IDistributedApplicationBuilder builder,
        [ResourceName] string name, int? port = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (builder.ExecutionContext.IsPublishMode)
            throw new DistributedApplicationException($"The KvStore resource '{name}' is a development node and cannot "
                + $"be published. In publish mode, call AddConnectionString(\"{name}\") to use a deployed cluster.");
        builder.Services.TryAddSingleton<TemporaryData>();
        var resource = new KvStoreResource(name, BundledServer.Command, builder.AppHostDirectory);
        return builder.AddResource(resource)
            .WithArgs(context =>
            {
                if (resource.UsesInstalledServer) return;
                foreach (var argument in BundledServer.Arguments()) context.Args.Add(argument);
            })
            .WithAddress("ClientAddress", KvStoreResource.ClientEndpointName, "tcp", port)
            .WithAddress("PeerAddress", KvStoreResource.PeerEndpointName, "tcp", null)
            .WithAddress("HttpAddress", KvStoreResource.HttpEndpointName, "http", null)
            .WithEnvironment(context => context.EnvironmentVariables["KVSTORE_DataDirectory"] = resource.DataDirectory
                ?? context.ExecutionContext.Services.GetRequiredService<TemporaryData>().DirectoryOf(resource))
            .WithEnvironment("KVSTORE_ConsoleRemoteKeys", "true")
            .WithHttpHealthCheck("/readyz", endpointName: KvStoreResource.HttpEndpointName);
    }

    /// <summary>Keeps the node's data between runs. Only one process can use the directory at a time.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="path">The directory, absolute or relative to the app host's project.</param>
    public static IResourceBuilder<KvStoreResource> WithDataDirectory(this IResourceBuilder<KvStoreResource> builder,
        string path)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(path);
        builder.Resource.DataDirectory = Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory);
        return builder;
    }

    /// <summary>Runs an installed server, such as a release's native program, instead of the bundled one.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="command">The path of <c>KvStore.Server</c>, or its name if it is on the <c>PATH</c>.</param>
    public static IResourceBuilder<KvStoreResource> WithServerExecutable(this IResourceBuilder<KvStoreResource> builder,
        string command)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Resource.UsesInstalledServer = true;
        return builder.WithCommand(command);
    }

    /// <summary>
    /// Adds an endpoint without an Aspire proxy. Clients connect to the address that a node advertises, so they would
    /// bypass a proxy.
    /// </summary>
    private static IResourceBuilder<KvStoreResource> WithAddress(this IResourceBuilder<KvStoreResource> builder,
        string setting, string endpointName, string scheme, int? port)
    {
        builder.WithEndpoint(endpointName, endpoint =>
        {
            endpoint.UriScheme = scheme;
            endpoint.TargetHost = Loopback;
            endpoint.Port = port;
            endpoint.IsProxied = false;
        });
        var boundPort = builder.GetEndpoint(endpointName).Property(EndpointProperty.TargetPort);
        return builder.WithEnvironment($"KVSTORE_{setting}", ReferenceExpression.Create($"{Loopback}:{boundPort}"));
    }
}
