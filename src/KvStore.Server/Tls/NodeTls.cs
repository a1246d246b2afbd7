using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Node;
using KvStore.Protocol.Tls;
using KvStore.Raft;
using KvStore.Server.Configuration;
using KvStore.Server.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tls;

/// <summary>A node's certificate, and whom it lets in by theirs.</summary>
internal sealed class NodeTls : IDisposable
{
    private readonly CredentialSource _source;
    private readonly ILogger _logger;
    private readonly TimeProvider _clock;

    private NodeTls(KvStoreServerOptions options, ILogger logger, TimeProvider clock)
    {
        (_logger, _clock) = (logger, clock);
        Required = options.Tls == TlsMode.Required;
        var files =
            new CredentialFiles(Path(nameof(options.TlsAuthorityFile), options.TlsAuthorityFile),
                Path(nameof(options.TlsCertificateFile), options.TlsCertificateFile),
                Path(nameof(options.TlsKeyFile), options.TlsKeyFile));
        _source =
            new CredentialSource(files, CredentialUse.Server | CredentialUse.Client, RefuseOwn, logger, clock);
        Connections = new TrustedConnections(_source);

        string? RefuseOwn(Credentials credentials)
        {
            var named = credentials.Identity;
            if (named is not { Role: CertificateIdentity.NodeRole })
                return $"{files.Certificate} is for {named?.ToString() ?? "no KvStore identity"}: expected a node "
                    + "certificate with the URI kvstore://CLUSTER/node/ID as a subject alternative name";
            return _source?.Current.Identity is { } before && before != named
                ? $"{files.Certificate} is for {named}, not for {before}" : null;
        }

        static string Path(string setting, string path) => HomeDirectory.Expand(setting, path);
    }

    /// <summary>Whether plain text is refused.</summary>
    public bool Required { get; }

    public TrustedConnections Connections { get; }

    public DateTimeOffset Ends => _source.Current.Ends!.Value;

    /// <summary>Null when the node speaks plain text only.</summary>
    /// <exception cref="NodeStartException">The certificate cannot be used.</exception>
    public static NodeTls? Open(KvStoreServerOptions options, ILoggerFactory loggers, TimeProvider? clock = null)
    {
        if (options.Tls == TlsMode.Off) return null;
        try
        {
            return new NodeTls(options, loggers.CreateLogger<NodeTls>(), clock ?? TimeProvider.System);
        }
        catch (CredentialException e)
        {
            throw new NodeStartException($"Tls is {options.Tls.ToString().ToLowerInvariant()}: {e.Message}", e);
        }
    }

    /// <exception cref="NodeStartException">The certificate is another node's.</exception>
    public void MustBeOf(NodeId node)
    {
        if (RefuseNode(_source.Current.Certificate!, node) is not null)
            throw new NodeStartException(
                $"this is node {node}, but its certificate is for {_source.Current.Identity}; create the right one "
                + $"with kvctl cert create node {node}");
    }

    /// <summary>For one connection that comes in.</summary>
    /// <param name="remote">Who it is, for the log.</param>
    /// <param name="callers">Whether it has to show a certificate.</param>
    public SslServerAuthenticationOptions ServerOptions(EndPoint? remote, CallerCertificate callers)
    {
        var credentials = _source.Current;
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = credentials.Context,
            // A resumed connection would not show anew who is on it.
            AllowTlsResume = false,
        };
        if (callers == CallerCertificate.NotAsked) return options;
        options.ClientCertificateRequired = true;
        options.CertificateChainPolicy = credentials.NewPolicy();
        options.CertificateChainPolicy.VerificationTime = _clock.GetUtcNow().LocalDateTime;
        options.RemoteCertificateValidationCallback = (_, certificate, chain, errors) =>
        {
            if (certificate is null && callers == CallerCertificate.Optional) return true;
            if ((CertificateCheck.Refusal(certificate, chain, errors)
                ?? RefuseCluster(CertificateIdentity.Of((X509Certificate2)certificate!))) is not { } refusal)
                return true;
            TlsLog.CallerRefused(_logger, RemoteHost.Of((remote as IPEndPoint)?.Address) ?? "?", refusal);
            return false;
        };
        return options;
    }

    /// <summary>For connections to another node, whose certificate has to name it, whatever its address.</summary>
    public ClientTls ClientTo(NodeId node, Action<string>? refused = null) =>
        new(_source, certificate => RefuseNode(certificate, node), refused);

    /// <summary>For connections to a node whose id is not known.</summary>
    public ClientTls ClientToAny() => new(_source, certificate =>
        CertificateIdentity.Of(certificate) is { Role: CertificateIdentity.NodeRole } named ? RefuseCluster(named)
            : "its certificate is not a node certificate");

    /// <summary>Why a certificate that leads to the authority is not that node's; null: it is.</summary>
    public string? RefuseNode(X509Certificate2 certificate, NodeId node)
    {
        var named = CertificateIdentity.Of(certificate);
        return named == _source.Current.Identity! with { Name = node.Value.ToString(CultureInfo.InvariantCulture) }
            ? null : $"its certificate is for {named?.ToString() ?? "no KvStore identity"}, not for node {node}";
    }

    /// <inheritdoc cref="CredentialSource.Look"/>
    internal void Look() => _source.Look();

    public void Dispose() => _source.Dispose();

    /// <summary>An authority may sign for several clusters, and for clients without such a name.</summary>
    private string? RefuseCluster(CertificateIdentity? named) =>
        named is null || named.Cluster == _source.Current.Identity!.Cluster
            ? null : $"its certificate is for {named}, which belongs to another cluster";
}

internal enum CallerCertificate
{
    Needed,
    /// <summary>Who shows none has a password, or is refused at the gate.</summary>
    Optional,
    NotAsked,
}
