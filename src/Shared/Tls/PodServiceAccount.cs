using System.Security.Cryptography.X509Certificates;

namespace KvStore.Shared.Tls;

/// <summary>The files and environment variables by which a pod reaches its Kubernetes API server.</summary>
internal static class PodServiceAccount
{
    public const string Directory = "/var/run/secrets/kubernetes.io/serviceaccount";

    /// <summary>Returns the address of the API server, or null outside a pod.</summary>
    public static Uri? ApiServerIn(Func<string, string?> environment) =>
        environment("KUBERNETES_SERVICE_HOST") is { Length: > 0 } host
        && ushort.TryParse(environment("KUBERNETES_SERVICE_PORT"), out var port)
            ? new UriBuilder(Uri.UriSchemeHttps, host, port).Uri : null;

    public static string ReadToken() => File.ReadAllText($"{Directory}/token").Trim();

    /// <summary>Creates a handler that trusts only the API server's CA.</summary>
    public static SocketsHttpHandler CreateHandler()
    {
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPemFile($"{Directory}/ca.crt");
        if (authorities.Count == 0) throw new IOException($"{Directory}/ca.crt contains no certificate");
        return new SocketsHttpHandler
        {
            UseProxy = false, AllowAutoRedirect = false, SslOptions = ForeignServerTls.Trusting(authorities),
        };
    }
}
