using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace KvStore.Client.Internal.Configuration;

/// <summary>
/// A client that is registered for dependency injection. Its options are set first by the
/// <c>Configure&lt;KvClientOptions&gt;</c> calls for its name, and then by the callback of its own registration.
/// </summary>
internal sealed class ClientRegistration(string name, Action<IServiceProvider, KvClientOptions>? configure)
{
    private static int _last;

    /// <summary>
    /// A unique options name for validation at startup, so that two clients with the same name are both validated.
    /// </summary>
    public string StartName { get; } = $"{name}#{Interlocked.Increment(ref _last)}";

    public string Name => name;

    public KvClient Create(IServiceProvider provider) => KvClient.Create([], OptionsOf(provider));

    /// <summary>
    /// Builds the client's options. If they have no endpoints, the connection string is read from the application's
    /// configuration.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">A setting is malformed, or there is no endpoint.</exception>
    public KvClientOptions OptionsOf(IServiceProvider provider)
    {
        var options = Configure(provider, new KvClientOptions());
        if (options.Endpoints.Count > 0) return options;
        var key = name.Length > 0 ? name : ConnectionString.DefaultName;
        return provider.GetService<IConfiguration>()?.GetConnectionString(key) is { Length: > 0 } text
            ? Configure(provider, KvClientOptions.Parse(text))
            : throw new KvInvalidArgumentException(
                $"No endpoint was given. Specify at least one node as HOST:PORT, or set ConnectionStrings:{key}.");
    }

    private KvClientOptions Configure(IServiceProvider provider, KvClientOptions options)
    {
        options.LoggerFactory = provider.GetService<ILoggerFactory>();
        foreach (var step in provider.GetServices<IConfigureOptions<KvClientOptions>>())
        {
            if (step is IConfigureNamedOptions<KvClientOptions> named) named.Configure(name, options);
            else if (name == Options.DefaultName) step.Configure(options);
        }
        configure?.Invoke(provider, options);
        foreach (var step in provider.GetServices<IPostConfigureOptions<KvClientOptions>>())
            step.PostConfigure(name, options);
        return options;
    }
}
