using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using KvStore.Shared.Tls;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Issuers;

/// <summary>
/// Fetches an issuer's signing keys by OpenID Connect discovery. It requests only the issuer's discovery document and
/// the key set that the document names, and follows no redirects.
/// </summary>
internal static class KeyDiscovery
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private const string DocumentPath = "/.well-known/openid-configuration", KubernetesKeysPath = "/openid/v1/jwks";
    private const int ResponseBytesMax = 1 << 20;

    /// <summary>Whether keys from this URL are protected on their way to the node.</summary>
    public static bool IsSecure(Uri url) => url.Scheme == "https" || url is { Scheme: "http", IsLoopback: true };

    /// <summary>Returns a copy of the issuer with its current keys. An empty URL is set to the one found.</summary>
    /// <exception cref="IOException">The keys cannot be fetched. The message gives the cause.</exception>
    public static async Task<IssuerRecord> FetchAsync(IssuerRecord issuer, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(timeout);
        var isKubernetes = issuer.KeySource == (uint)KeySource.Kubernetes;
        var location = issuer.DiscoveryUrl.Length > 0 ? new Uri(issuer.DiscoveryUrl)
            : !isKubernetes ? new Uri(issuer.Url.TrimEnd('/') + DocumentPath)
            : new Uri(PodServiceAccount.ApiServerIn(Environment.GetEnvironmentVariable)
                ?? throw new IOException("this node does not run in a Kubernetes pod"), DocumentPath);
        try
        {
            using var http = isKubernetes ? ConnectToKubernetes() : Connect(location, issuer.Authorities);
            http.MaxResponseContentBufferSize = ResponseBytesMax;
            // Common web application firewalls refuse requests without this header.
            http.DefaultRequestHeaders.UserAgent.ParseAdd("KvStore");
            using var document = JsonDocument.Parse(await GetAsync(http).ConfigureAwait(false));
            var url = MemberOf(document, "issuer");
            if (issuer.Url.Length > 0 && url != issuer.Url)
                throw new InvalidDataException($"the document is for the issuer '{url}', not for '{issuer.Url}'");
            // The pod's own token must go only to its API server, whatever the document says.
            location = isKubernetes ? new Uri(location, KubernetesKeysPath) : KeysLocationIn(document, location);
            var fetched = new IssuerRecord(issuer) { Url = url };
            fetched.Keys.Clear();
            var set = await GetAsync(http).ConfigureAwait(false);
            // A set without a usable key is no failure if it withdraws the keys that are in use.
            fetched.Keys.AddRange(issuer.Keys.Count > 0 ? SigningKeys.UsableIn(set) : SigningKeys.Parse(set));
            return fetched;
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"{location} did not respond within {timeout.TotalSeconds:0.#} s", e);
        }
        catch (Exception e) when (e is HttpRequestException or InvalidDataException or JsonException
            or CryptographicException or UnauthorizedAccessException)
        {
            var cause = e is HttpRequestException ? e.GetBaseException().Message
                : e is JsonException ? "the response is not JSON" : e.Message;
            throw new IOException($"{location}: {cause}", e);
        }

        async Task<string> GetAsync(HttpClient http) =>
            Encoding.UTF8.GetString(await http.GetByteArrayAsync(location, limit.Token).ConfigureAwait(false));
    }

    private static HttpClient Connect(Uri location, string authorities)
    {
        var trusted = new X509Certificate2Collection();
        trusted.ImportFromPem(authorities);
        return new HttpClient(new SocketsHttpHandler
        {
            UseProxy = !location.IsLoopback, AllowAutoRedirect = false, SslOptions = ForeignServerTls.Trusting(trusted),
        });
    }

    private static HttpClient ConnectToKubernetes()
    {
        var token = new AuthenticationHeaderValue("Bearer", PodServiceAccount.ReadToken());
        return new(PodServiceAccount.CreateHandler()) { DefaultRequestHeaders = { Authorization = token } };
    }

    private static Uri KeysLocationIn(JsonDocument document, Uri origin) =>
        Uri.TryCreate(MemberOf(document, "jwks_uri"), UriKind.Absolute, out var keys) && IsSecure(keys)
        && (origin.IsLoopback || !keys.IsLoopback)
            ? keys : throw new InvalidDataException("the document's jwks_uri is not an https:// URL of the issuer");

    private static string MemberOf(JsonDocument document, string name) =>
        document.RootElement is { ValueKind: JsonValueKind.Object } root && root.TryGetProperty(name, out var value)
        && value.ValueKind == JsonValueKind.String
            ? value.GetString()! : throw new InvalidDataException($"the document has no member '{name}'");
}
