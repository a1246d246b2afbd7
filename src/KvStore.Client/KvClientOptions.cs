using KvStore.Protocol.Tls;
using Microsoft.Extensions.Logging;

namespace KvStore.Client;

/// <summary>Settings of a <see cref="KvClient"/>.</summary>
public sealed class KvClientOptions
{
    /// <summary>The longest allowed timeout: 24 hours.</summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromHours(24);

    /// <summary>
    /// The nodes from which the client fetches the cluster map, as <c>http://host:port</c>, <c>https://host:port</c> or
    /// <c>host:port</c>. One reachable node is enough, because the map lists the others. These endpoints are added
    /// after those passed to <see cref="KvClient.ConnectAsync(string, KvClientOptions?, CancellationToken)"/>.
    /// </summary>
    public IList<string> Endpoints { get; } = [];

    /// <summary>
    /// The path of a PEM file with the certificate authorities (CAs) that issue the nodes' certificates, or null to use
    /// the system's trust store. If this file, <see cref="CertificateFile"/> or <see cref="User"/> is set, the client
    /// uses TLS, and endpoints without a scheme default to <c>https</c>.
    /// </summary>
    public string? AuthorityFile { get; set; }

    /// <summary>
    /// The path of a PEM file with the client certificate for mutual TLS (mTLS), followed by any intermediate
    /// certificates. The file is reloaded when its content changes.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>
    /// The path of a PEM file with the certificate's private key, or null if the key is stored in
    /// <see cref="CertificateFile"/>.
    /// </summary>
    public string? KeyFile { get; set; }

    /// <summary>
    /// The user that signs in with <see cref="Password"/>, which requires TLS. If null, the client certificate
    /// identifies the user. The client obtains and renews its sign-in token automatically.
    /// </summary>
    public string? User { get; set; }

    /// <summary>The password of <see cref="User"/>.</summary>
    public string? Password { get; set; }

    /// <summary>
    /// The timeout of a call, including all retries. It must be positive and at most 24 hours. The default is 10 s.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The timeout of the initial connection to the cluster. It must be positive and at most 24 hours. The default is 5
    /// s.
    /// </summary>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How operations are sent to the nodes. The default is <see cref="KvTransport.Session"/>.</summary>
    public KvTransport Transport { get; set; }

    /// <summary>
    /// The keyspace of operations that are called directly on the client. The default is <c>default</c>.
    /// </summary>
    public string DefaultKeyspace { get; set; } = "default";

    /// <summary>
    /// The initial delay between retries. It doubles with each retry, and jitter shortens it by up to half. A redirect
    /// to another node can be followed without delay. The default is 10 ms.
    /// </summary>
    public TimeSpan BackoffMin { get; set; } = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// The longest delay between retries, unless the node asks for a longer one. The default is 250 ms.
    /// </summary>
    public TimeSpan BackoffMax { get; set; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How long the client waits for a response before it checks whether the range has a new leader, and resends the
    /// operation there. The default is 1 s.
    /// </summary>
    public TimeSpan AttemptTimeout { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The factory of the client's logger, which reports lost connections and similar events. Null disables logging.
    /// </summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>
    /// Which data appears in the spans of the activity source <c>KvStore.Client</c>. By default, spans contain neither
    /// keys nor values.
    /// </summary>
    public KvTraceContent TraceContent { get; set; }

    /// <summary>The clock for deadlines and retry delays.</summary>
    public TimeProvider TimeProvider { get; set; } = TimeProvider.System;

    /// <summary>Maps a node's URL to the URL that is dialled. Tests use it to make addresses unreachable.</summary>
    internal Func<string, string> DialAddress { get; set; } = static url => url;

    /// <summary>The scheme of endpoints that name none.</summary>
    internal string Scheme =>
        string.IsNullOrEmpty(AuthorityFile) && string.IsNullOrEmpty(CertificateFile) && string.IsNullOrEmpty(User)
            ? "http" : "https";

    /// <summary>Null when no files are given.</summary>
    /// <exception cref="KvInvalidArgumentException">They cannot be used.</exception>
    internal CredentialSource? OpenCredentials(ILogger log)
    {
        if (string.IsNullOrEmpty(AuthorityFile) && string.IsNullOrEmpty(CertificateFile))
            return string.IsNullOrEmpty(KeyFile)
                ? null
                : throw new KvInvalidArgumentException($"{nameof(KeyFile)} requires a {nameof(CertificateFile)}.");
        var files = new CredentialFiles(AuthorityFile ?? "", CertificateFile ?? "", KeyFile ?? "");
        try
        {
            return new CredentialSource(files, CredentialUse.Client, static _ => null, log);
        }
        catch (CredentialException e)
        {
            throw new KvInvalidArgumentException($"{e.Message}.", KvOutcome.NotApplied, e);
        }
    }

    internal KvClientOptions Checked()
    {
        var copy = (KvClientOptions)MemberwiseClone();
        Check(Timeout, nameof(Timeout));
        Check(ConnectTimeout, nameof(ConnectTimeout));
        Check(BackoffMin, nameof(BackoffMin));
        Check(BackoffMax, nameof(BackoffMax));
        Check(AttemptTimeout, nameof(AttemptTimeout));
        CheckDefined(Transport, nameof(Transport));
        CheckDefined(TraceContent, nameof(TraceContent));
        if (BackoffMax < BackoffMin)
            throw new KvInvalidArgumentException(
                $"{nameof(BackoffMax)} ({BackoffMax}) is less than {nameof(BackoffMin)} ({BackoffMin}).");
        if (string.IsNullOrEmpty(DefaultKeyspace))
            throw new KvInvalidArgumentException($"{nameof(DefaultKeyspace)} is empty.");
        if (string.IsNullOrEmpty(User) != string.IsNullOrEmpty(Password))
            throw new KvInvalidArgumentException($"{nameof(User)} and {nameof(Password)} must be set together.");
        return copy;
    }

    internal static TimeSpan Check(TimeSpan value, string name) => value > TimeSpan.Zero && value <= TimeoutMax
        ? value
        : throw new KvInvalidArgumentException($"{name} is {value}; it must be above 0 and at most 24 hours.");

    private static void CheckDefined<T>(T value, string name) where T : struct, Enum
    {
        if (!Enum.IsDefined(value))
            throw new KvInvalidArgumentException(
                $"{name} is '{value}'; it must be one of {string.Join(", ", Enum.GetNames<T>())}.");
    }
}
