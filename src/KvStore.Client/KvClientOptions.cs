using KvStore.Protocol.Tls;
using Microsoft.Extensions.Logging;

namespace KvStore.Client;

/// <summary>Settings of a <see cref="KvClient"/>.</summary>
public sealed class KvClientOptions
{
    /// <summary>The largest time that a call may be given: 24 hours.</summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromHours(24);

    /// <summary>
    /// Nodes to ask for the cluster map, as <c>http://host:port</c> or <c>host:port</c>. One that answers is enough:
    /// the map names the others. Endpoints given to
    /// <see cref="KvClient.ConnectAsync(string, KvClientOptions?, CancellationToken)"/> come first.
    /// </summary>
    public IList<string> Endpoints { get; } = [];

    /// <summary>
    /// The certificates of the authorities whose nodes are trusted, as a PEM file; null: those that the system trusts.
    /// With this file or <see cref="CertificateFile"/>, endpoints without a scheme are <c>https</c>.
    /// </summary>
    public string? AuthorityFile { get; set; }

    /// <summary>
    /// The client's certificate as a PEM file, followed by those between it and its authority. Taken up anew when its
    /// content changes.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>The certificate's key as a PEM file; null: it stands in <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; set; }

    /// <summary>
    /// The user who signs in with <see cref="Password"/>, over TLS only; null: the one that the certificate names. The
    /// client gets and renews its token by itself.
    /// </summary>
    public string? User { get; set; }

    /// <summary>The password of <see cref="User"/>.</summary>
    public string? Password { get; set; }

    /// <summary>
    /// The time that a call may take, all attempts together. Above 0, at most 24 hours; default 10 s.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The time for the first contact with the cluster. Above 0, at most 24 hours; default 5 s.</summary>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How operations travel.</summary>
    public KvTransport Transport { get; set; }

    /// <summary>The keyspace of the operations on the client itself.</summary>
    public string DefaultKeyspace { get; set; } = "default";

    /// <summary>
    /// The pause before the second retry of an operation; it doubles from there, with jitter. Default 10 ms.
    /// </summary>
    public TimeSpan BackoffMin { get; set; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The longest pause between two retries. Default 250 ms.</summary>
    public TimeSpan BackoffMax { get; set; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The time after which an unanswered operation is sent to another node if another one leads its range by then.
    /// Default 1 s.
    /// </summary>
    public TimeSpan AttemptTimeout { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>Where connection losses and the like are logged; null: nowhere.</summary>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>
    /// What the spans of the activity source <c>KvStore.Client</c> show of the data. Default: neither keys nor values.
    /// </summary>
    public KvTraceContent TraceContent { get; set; }

    /// <summary>The clock of deadlines and pauses.</summary>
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
                ? null : throw new KvInvalidArgumentException($"{nameof(KeyFile)} needs a {nameof(CertificateFile)}.");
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
            throw new KvInvalidArgumentException($"{nameof(User)} and {nameof(Password)} are given both, or neither.");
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
