using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using KvStore.Jepsen.Workloads.EtcdApi;
using KvStore.Shared.Checks;
using KvStore.Shared.Tls;
using KvStore.Shared.Tls.Platform;

namespace KvStore.Jepsen.Checks;

/// <summary>Opens connections to the etcd endpoints that a user has named, with that user's credentials.</summary>
internal sealed class EtcdAccess
{
    private readonly SslClientAuthenticationOptions _tls;
    private readonly EtcdSignIn? _signIn;

    /// <exception cref="CheckException">An endpoint or a certificate is invalid.</exception>
    public EtcdAccess(CheckTarget target)
    {
        Endpoints = Parse(target.Endpoints, (target.AuthorityFile ?? target.CertificateFile) is null ? "http" : "https");
        _tls = Endpoints.Any(endpoint => endpoint.Scheme == "https") ? ReadTls(target) : new();
        if (target.User is { } user) _signIn = new EtcdSignIn(user, target.Password ?? "");
    }

    public IReadOnlyList<Uri> Endpoints { get; }

    public EtcdConnection Connect(Random random) => new(Endpoints.Select(Open).ToArray(), random)
    {
        Authenticate = channel =>
            _signIn is null ? channel.CreateCallInvoker() : channel.Intercept(_signIn.Through(channel)),
    };

    /// <summary>As in kvctl's other commands, a bare port uses the preceding host.</summary>
    private static List<Uri> Parse(string list, string scheme)
    {
        List<Uri> endpoints = [];
        foreach (var text in list.Split(',', StringSplitOptions.TrimEntries))
        {
            if (text.Contains('@', StringComparison.Ordinal))
                throw Usage("--endpoints must not contain a user or a password; use --user");
            var url = endpoints is [.., var last] && text.Length > 0 && text.All(char.IsAsciiDigit)
                ? $"{last.Scheme}://{last.Host}:{text}"
                : text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
            endpoints.Add(Uri.TryCreate(url, UriKind.Absolute, out var parsed)
                && parsed is { Scheme: "http" or "https", PathAndQuery: "/" }
                    ? parsed : throw Usage($"'{text}' is not a valid endpoint. Expected HOST:PORT or a URL."));
        }
        return endpoints;
    }

    private static SslClientAuthenticationOptions ReadTls(CheckTarget target)
    {
        try
        {
            var tls = ForeignServerTls.Trusting(target.AuthorityFile is { } file ? ReadCertificates(file) : []);
            if (target.CertificateFile is not { } certificate) return tls;
            var chain = ReadCertificates(certificate);
            chain.RemoveAt(0);
            using var own = X509Certificate2.CreateFromPemFile(certificate, target.KeyFile);
            tls.ClientCertificateContext =
                SslStreamCertificateContext.Create(TlsKeys.UsableCopy(own), chain, offline: true);
            return tls;
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or IOException
            or UnauthorizedAccessException)
        {
            throw Usage($"the files of --ca, --cert and --key cannot be used: {e.Message}");
        }
    }

    private static X509Certificate2Collection ReadCertificates(string file)
    {
        var certificates = new X509Certificate2Collection();
        certificates.ImportFromPemFile(file);
        return certificates.Count > 0 ? certificates : throw Usage($"{file} contains no certificate in PEM format");
    }

    /// <summary>With an HttpClient, the channel adds no back-off of its own, which would lengthen the gaps.</summary>
    private GrpcChannel Open(Uri endpoint) => GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions
    {
        DisposeHttpClient = true,
        HttpClient = new HttpClient(new SocketsHttpHandler
        {
            SslOptions = _tls, UseProxy = false, AllowAutoRedirect = false, ConnectTimeout = TimeSpan.FromSeconds(10),
            KeepAlivePingDelay = TimeSpan.FromSeconds(10), KeepAlivePingTimeout = TimeSpan.FromSeconds(5),
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        }) { Timeout = Timeout.InfiniteTimeSpan },
    });

    private static CheckException Usage(string message) => new(CheckFailureKind.Usage, message);
}
