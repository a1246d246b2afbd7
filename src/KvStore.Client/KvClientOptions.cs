using System.Security.Cryptography.X509Certificates;
using KvStore.Client.Internal.Configuration;
using KvStore.Protocol;
using KvStore.Protocol.Resolving;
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
    public IList<string> Endpoints { get; private set; } = [];

    /// <summary>
    /// The path of a PEM file with the certificate authorities (CAs) that issue the nodes' certificates, or null to use
    /// the system's trust store. If a CA, a client certificate, a token or <see cref="User"/> is set, the client uses
    /// TLS, and endpoints without a scheme default to <c>https</c>.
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
    /// The certificate authorities that issue the nodes' certificates, as an alternative to
    /// <see cref="AuthorityFile"/>. The collection must not be empty.
    /// </summary>
    public X509Certificate2Collection? CertificateAuthorities { get; set; }

    /// <summary>
    /// The client certificate with its private key, as an alternative to <see cref="CertificateFile"/>. The client
    /// copies it when it is created. To replace it, create a new client.
    /// </summary>
    public X509Certificate2? ClientCertificate { get; set; }

    /// <summary>The intermediate certificates to present with <see cref="ClientCertificate"/>, if any.</summary>
    public X509Certificate2Collection? IntermediateCertificates { get; set; }

    /// <summary>
    /// The user that signs in with a password, which requires TLS. If null, the client certificate
    /// identifies the user. The client obtains and renews its sign-in token automatically.
    /// </summary>
    public string? User { get; set; }

    /// <summary>
    /// The password of <see cref="User"/>. Set exactly one of this, <see cref="PasswordFile"/> and
    /// <see cref="PasswordProvider"/>.
    /// </summary>
    public string? Password { get; set; }

    /// <summary>
    /// The path of a file whose first line is the password of <see cref="User"/>. The client reads the file at every
    /// sign-in, so a rotated password needs no restart.
    /// </summary>
    public string? PasswordFile { get; set; }

    /// <summary>
    /// A callback that returns the password of <see cref="User"/> at every sign-in, for example from a secret store. It
    /// may be called concurrently. If it throws or takes more than 5 s, the client retries until the call's deadline.
    /// </summary>
    public Func<CancellationToken, ValueTask<string>>? PasswordProvider { get; set; }

    /// <summary>
    /// The path of a file with a JWT of an issuer that the cluster trusts, such as the token of a Kubernetes service
    /// account. It is an alternative to <see cref="User"/>. A changed file takes effect within a second.
    /// </summary>
    public string? TokenFile { get; set; }

    /// <summary>
    /// A callback that returns a JWT, as an alternative to <see cref="TokenFile"/>. It is called again when half of the
    /// token's remaining lifetime has passed, and when a node refuses the token. It may be called concurrently. If it
    /// throws or takes more than 5 s, the client retries until the call's deadline.
    /// </summary>
    public Func<CancellationToken, ValueTask<string>>? TokenProvider { get; set; }

    /// <summary>
    /// The prefix of all keys and lock names, as for <see cref="KvClient.WithPrefix"/>. By default there is none.
    /// </summary>
    public string Prefix { get; set; } = "";

    /// <summary>The serializer of typed values. The default is <see cref="KvJsonSerializer.Default"/>.</summary>
    public IKvSerializer Serializer { get; set; } = KvJsonSerializer.Default;

    /// <summary>
    /// The timeout of a call, including all retries. It must be positive and at most 24 hours. The default is 10 s.
    /// </summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The timeout of the initial connection to the cluster. It must be positive and at most 24 hours. The default is
    /// 10 s, which allows for a DNS lookup whose first name server does not respond.
    /// </summary>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>Looks up host names. Tests replace it.</summary>
    internal HostLookups Lookups { get; set; } = HostLookups.OfSystem;

    /// <summary>How operations are sent to the nodes. The default is <see cref="KvTransport.Session"/>.</summary>
    public KvTransport Transport { get; set; }

    /// <summary>
    /// The keyspace of operations that are called directly on the client. The default is <c>default</c>.
    /// </summary>
    public string DefaultKeyspace { get; set; } = "default";

    /// <summary>
    /// Whether each keyspace has its own locks and elections, including those of recipes. The default, null, behaves
    /// like <see cref="KvLockScope.Cluster"/>, but logs one warning if a lock is used outside the keyspace
    /// <c>default</c>. Outside that keyspace, clients with different scopes use different locks and do not exclude each
    /// other, so stop all lock holders before you change this setting. It has no effect in a keyspace that was created
    /// with <see cref="KvKeyspaceOptions.OwnLocks"/>. A queue or a scheduler keeps the scope of its first worker.
    /// </summary>
    public KvLockScope? LockScope { get; set; }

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
    /// How long the client waits for a response before it checks whether the range has a new leader, and probes the
    /// node. If the probe stays unanswered for as long again, calls move to another node. The default is 1 s.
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

    /// <summary>
    /// The region in which the client pretends to run, for a cluster started with <c>kvctl local up --regions</c>.
    /// Nodes of other regions then delay its traffic. The default is the environment variable
    /// <c>KVSTORE_LOCAL_REGION</c>. Without a region nothing is delayed, and other clusters ignore the setting.
    /// </summary>
    public string? SimulatedRegion { get; set; } = Environment.GetEnvironmentVariable(SimulatedRegions.Variable);

    /// <summary>The clock for deadlines and retry delays.</summary>
    public TimeProvider TimeProvider { get; set; } = Ambient.Time;

    /// <summary>Replaces the network in a simulation.</summary>
    internal Internal.Transport.ChannelFactory? Channels { get; set; }

    /// <summary>Maps a node's URL to the URL that is dialled. Tests use it to make addresses unreachable.</summary>
    internal Func<string, string> DialAddress { get; set; } = static url => url;

    /// <summary>Where a node reports the jobs that it cannot schedule. Its other SDK messages are dropped.</summary>
    internal ILogger? SchedulerLog { get; set; }

    /// <summary>The URL scheme for endpoints that do not specify a scheme.</summary>
    internal string Scheme => HasCertificates || SendsSecrets ? "https" : "http";

    internal bool HasToken => !string.IsNullOrEmpty(TokenFile) || TokenProvider is not null;

    internal bool SendsSecrets => HasToken || !string.IsNullOrEmpty(User);

    private bool HasCertificates => !string.IsNullOrEmpty(AuthorityFile) || !string.IsNullOrEmpty(CertificateFile)
        || CertificateAuthorities is not null || ClientCertificate is not null;

    /// <summary>
    /// Reads a connection string such as <c>Endpoints=db1:7101,db2:7101;User=app;PasswordFile=/run/secrets/kv</c>. Its
    /// names are those of the properties that have a string, a duration or an enumeration as their value, in any case.
    /// A value that contains <c>;</c> is enclosed in quotes. The endpoints may come first without a name, so a plain
    /// list of endpoints is also a connection string.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The text is malformed or has an unknown name.</exception>
    public static KvClientOptions Parse(string connectionString) =>
        ConnectionString.Apply(connectionString, new KvClientOptions());

    /// <summary>Returns a copy with the settings of a connection string, whose endpoints come first.</summary>
    internal KvClientOptions With(string connectionString)
    {
        var copy = (KvClientOptions)MemberwiseClone();
        copy.Endpoints = [];
        copy.Endpoints = [.. ConnectionString.Apply(connectionString, copy).Endpoints, .. Endpoints];
        return copy;
    }

    /// <summary>Loads the configured certificates, or returns null if there are none.</summary>
    /// <exception cref="KvInvalidArgumentException">The certificates cannot be used.</exception>
    internal CredentialSource? OpenCredentials(ILogger log)
    {
        CheckCertificates();
        if (!HasCertificates) return null;
        var files = new CredentialFiles(AuthorityFile ?? "", CertificateFile ?? "", KeyFile ?? "")
        {
            Loaded = new LoadedCertificates(CertificateAuthorities, ClientCertificate, IntermediateCertificates),
        };
        try
        {
            return new CredentialSource(files, CredentialUse.Client, static _ => null, log);
        }
        catch (CredentialException e)
        {
            throw new KvInvalidArgumentException($"{e.Message}.", KvOutcome.NotApplied, e);
        }
    }

    internal KvClientOptions WithKeyspace(string name)
    {
        var copy = (KvClientOptions)MemberwiseClone();
        copy.DefaultKeyspace = name;
        return copy;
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
        CheckDefined(LockScope.GetValueOrDefault(), nameof(LockScope));
        if (BackoffMax < BackoffMin)
            throw new KvInvalidArgumentException(
                $"{nameof(BackoffMax)} ({BackoffMax}) is less than {nameof(BackoffMin)} ({BackoffMin}).");
        if (string.IsNullOrEmpty(DefaultKeyspace))
            throw new KvInvalidArgumentException($"{nameof(DefaultKeyspace)} is empty.");
        if (Serializer is null) throw new KvInvalidArgumentException($"{nameof(Serializer)} is null.");
        CheckSecrets();
        return copy;
    }

    internal static TimeSpan Check(TimeSpan value, string name) => value > TimeSpan.Zero && value <= TimeoutMax
        ? value
        : throw new KvInvalidArgumentException($"{name} is {value}; it must be above 0 and at most 24 hours.");

    private void CheckSecrets()
    {
        bool[] identities = [!string.IsNullOrEmpty(User), !string.IsNullOrEmpty(TokenFile), TokenProvider is not null];
        if (identities.Count(isSet => isSet) > 1)
            throw new KvInvalidArgumentException(
                $"Set only one of {nameof(User)}, {nameof(TokenFile)} and {nameof(TokenProvider)}.");
        bool[] sources = [!string.IsNullOrEmpty(Password), !string.IsNullOrEmpty(PasswordFile),
            PasswordProvider is not null];
        var count = sources.Count(isSet => isSet);
        if (count > 1)
            throw new KvInvalidArgumentException(
                $"Set only one of {nameof(Password)}, {nameof(PasswordFile)} and {nameof(PasswordProvider)}.");
        if (string.IsNullOrEmpty(User) != (count == 0))
            throw new KvInvalidArgumentException($"{nameof(User)} and {nameof(Password)} must be set together. "
                + $"{nameof(PasswordFile)} or {nameof(PasswordProvider)} can take the place of {nameof(Password)}.");
    }

    private void CheckCertificates()
    {
        var problem = this switch
        {
            { CertificateAuthorities: not null, AuthorityFile.Length: > 0 } =>
                $"Set only one of {nameof(AuthorityFile)} and {nameof(CertificateAuthorities)}.",
            { ClientCertificate: not null, CertificateFile.Length: > 0 } =>
                $"Set only one of {nameof(CertificateFile)} and {nameof(ClientCertificate)}.",
            { CertificateAuthorities.Count: 0 } =>
                $"{nameof(CertificateAuthorities)} is empty. Leave it null to use the system's trust store.",
            { ClientCertificate.HasPrivateKey: false } => $"{nameof(ClientCertificate)} has no private key.",
            { IntermediateCertificates: not null, ClientCertificate: null } =>
                $"{nameof(IntermediateCertificates)} requires a {nameof(ClientCertificate)}.",
            { KeyFile.Length: > 0, CertificateFile: null or "" } when string.IsNullOrEmpty(AuthorityFile) =>
                $"{nameof(KeyFile)} requires a {nameof(CertificateFile)}.",
            _ => null,
        };
        if (problem is not null) throw new KvInvalidArgumentException(problem);
    }

    private static void CheckDefined<T>(T value, string name) where T : struct, Enum
    {
        if (!Enum.IsDefined(value))
            throw new KvInvalidArgumentException(
                $"{name} is '{value}'; it must be one of {string.Join(", ", Enum.GetNames<T>())}.");
    }
}
