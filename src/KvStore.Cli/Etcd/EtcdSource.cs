using System.Net.Security;
using System.Security.Authentication;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client.Migration;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Etcd;

/// <summary>
/// Reads from the etcd cluster that is migrated, and never writes to it. A call fails over to the other endpoints until
/// the timeout has passed, and then throws <see cref="CommandException"/>. Thread-safe.
/// </summary>
internal sealed class EtcdSource(IReadOnlyList<Uri> endpoints, SslClientAuthenticationOptions tls,
    (string Name, Password Password)? user, TimeSpan timeout) : IDisposable
{
    private const int ConcurrentLeaseCalls = 16;
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(100);

    private readonly GrpcChannel[] _channels = [.. endpoints.Select(endpoint => Open(endpoint, tls))];
    private volatile int _current;
    private readonly SemaphoreSlim _signIn = new(1);
    private string? _token;

    /// <summary>
    /// The single zero byte, which etcd treats as the lowest key and, as a range end, as no upper bound.
    /// </summary>
    public static ByteString Unbounded { get; } = ByteString.CopyFrom(0);

    public TimeSpan Timeout => timeout;

    public static ByteString KeyAfter(ReadOnlySpan<byte> key) => ByteString.CopyFrom([.. key, 0]);

    /// <summary>Returns the cluster's id and its current revision.</summary>
    public async Task<ResponseHeader> HeadAsync(CancellationToken cancellationToken) =>
        (await RangeAsync(new RangeRequest { Key = Unbounded, CountOnly = true }, cancellationToken)).Header;

    /// <exception cref="SourceCompactedException">The request's revision has been compacted.</exception>
    public Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken cancellationToken) =>
        CallAsync((channel, options) => new KV.KVClient(channel).RangeAsync(request, options).ResponseAsync,
            cancellationToken);

    /// <summary>
    /// Reads keys that exist at the revision, in the given order. Each key is read in a separate call, because etcd
    /// before 3.5.7 rejects even a read-only transaction when its storage is full, and raises its NOSPACE alarm.
    /// </summary>
    /// <exception cref="SourceCompactedException">The revision has been compacted.</exception>
    public async Task<IEnumerable<KeyValue>> GetAsync(IEnumerable<ByteString> keys, long revision,
        CancellationToken cancellationToken) =>
        (await Task.WhenAll(keys.Select(key => RangeAsync(new() { Key = key, Revision = revision },
            cancellationToken)))).SelectMany(response => response.Kvs);

    /// <summary>Returns the granted TTL of each lease in seconds.</summary>
    public async Task<Dictionary<long, long>> LeasesAsync(CancellationToken cancellationToken)
    {
        var listed = await CallAsync((channel, options) =>
            new Lease.LeaseClient(channel).LeaseLeasesAsync(new(), options).ResponseAsync, cancellationToken);
        var leases = new Dictionary<long, long>();
        foreach (var chunk in listed.Leases.Chunk(ConcurrentLeaseCalls))
        {
            var found = await Task.WhenAll(chunk.Select(lease => CallAsync((channel, options) =>
                new Lease.LeaseClient(channel).LeaseTimeToLiveAsync(new() { ID = lease.ID }, options).ResponseAsync,
                cancellationToken)));
            foreach (var lease in found.Where(lease => lease.GrantedTTL > 0)) leases[lease.ID] = lease.GrantedTTL;
        }
        return leases;
    }

    /// <summary>Returns what a client needs to read etcd. A certificate that was given counts as needed.</summary>
    public async Task<KvKeyspaceProtection> ProtectionAsync(CancellationToken cancellationToken)
    {
        await HeadAsync(cancellationToken);
        if (user is not null || await CallAsync(HasUsersAsync, cancellationToken)) return KvKeyspaceProtection.Users;

        return tls.ClientCertificateContext is null ? KvKeyspaceProtection.None : KvKeyspaceProtection.Certificates;
    }

    /// <summary>Opens a stream for one watch, on an endpoint that has just answered and with a fresh token.</summary>
    public async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> OpenWatchStreamAsync(
        CancellationToken cancellationToken)
    {
        await HeadAsync(cancellationToken);
        return new Watch.WatchClient(_channels[_current]).Watch(Headers(), cancellationToken: cancellationToken);
    }

    public void FailOver() => _current = (_current + 1) % _channels.Length;

    public void Dispose()
    {
        foreach (var channel in _channels) channel.Dispose();
        _signIn.Dispose();
    }

    public static bool IsTransient(RpcException error) =>
        error.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded or StatusCode.Cancelled
        || error.Status.DebugException is HttpRequestException or IOException;

    /// <summary>
    /// Signs in without a name, whose error shows whether authentication is enabled. etcd 3.4 has no AuthStatus, and
    /// later versions answer it only to root.
    /// </summary>
    private static async Task<bool> HasUsersAsync(GrpcChannel channel, CallOptions options)
    {
        try
        {
            await new Auth.AuthClient(channel).AuthenticateAsync(new(), options);
            return true;
        }
        catch (RpcException e) when (!IsTransient(e))
        {
            return !e.Status.Detail.EndsWith("authentication is not enabled", StringComparison.Ordinal);
        }
    }

    private async Task<T> CallAsync<T>(Func<GrpcChannel, CallOptions, Task<T>> send,
        CancellationToken cancellationToken)
    {
        var started = Ambient.Time.GetTimestamp();
        for (var attempt = 1; ; attempt++)
        {
            var (endpoint, token) = (_current, Volatile.Read(ref _token));
            var deadline = Ambient.UtcNow + timeout;
            try
            {
                if (token is null) await SignInAsync(endpoint, deadline, cancellationToken);
                return await send(_channels[endpoint], new CallOptions(Headers(), deadline, cancellationToken));
            }
            catch (RpcException e)
            {
                cancellationToken.ThrowIfCancellationRequested();
                // Try every endpoint at least once. Do not retry further for an untrusted certificate, which waiting
                // cannot fix.
                var hasTime = attempt < _channels.Length
                    || (Ambient.Time.GetElapsedTime(started) < timeout
                        && e.Status.DebugException?.GetBaseException() is not AuthenticationException);
                if (token is not null && hasTime && IsTokenOutdated(e))
                    Interlocked.CompareExchange(ref _token, null, token);
                else if (hasTime && IsTransient(e)) _current = (endpoint + 1) % _channels.Length;
                else throw Translate(e, endpoints[endpoint]);
            }
            await Ambient.Delay(RetryPause, cancellationToken);
        }
    }

    /// <summary>Concurrent calls share one sign-in, because etcd computes a slow password hash for each.</summary>
    private async Task SignInAsync(int endpoint, DateTime deadline, CancellationToken cancellationToken)
    {
        if (user is not var (name, password)) return;
        await _signIn.WaitAsync(cancellationToken);
        try
        {
            _token ??= (await new Auth.AuthClient(_channels[endpoint]).AuthenticateAsync(
                new() { Name = name, Password = password.Text }, null, deadline, cancellationToken)).Token;
        }
        finally
        {
            _signIn.Release();
        }
    }

    private Metadata Headers()
    {
        // Require the etcd member to have a leader. A member without one would keep a watch open but send no events.
        var headers = new Metadata { { "hasleader", "true" } };
        if (_token is { } token) headers.Add("token", token);
        return headers;
    }

    private static bool IsTokenOutdated(RpcException error) => error.StatusCode == StatusCode.Unauthenticated
        || error.Status.Detail.EndsWith("revision of auth store is old", StringComparison.Ordinal);

    private static Exception Translate(RpcException error, Uri endpoint)
    {
        var detail = error.Status.DebugException?.GetBaseException().Message ?? error.Status.Detail;
        var source = $"etcd at {endpoint.GetLeftPart(UriPartial.Authority)}";
        if (detail.EndsWith("has been compacted", StringComparison.Ordinal)) return new SourceCompactedException();
        if (IsTransient(error))
            return new CommandException(ExitCode.Unavailable, $"{source} is unavailable: "
                + $"{(detail.Length > 0 ? detail.TrimEnd('.') : "the call timed out")}. Check --from, and with TLS "
                + "also --from-ca and --from-cert.");
        if (error.StatusCode is StatusCode.PermissionDenied or StatusCode.Unauthenticated
            || detail.Contains("user name is empty", StringComparison.Ordinal)
            || detail.Contains("authentication failed", StringComparison.Ordinal))
            return new CommandException(ExitCode.Permission,
                $"{source} refused access: {detail}. Specify a user who can read all keys with --from-user.");
        return new CommandException(ExitCode.Error, $"{source} failed: {detail}");
    }

    private static GrpcChannel Open(Uri endpoint, SslClientAuthenticationOptions tls)
    {
        var connections = new SocketsHttpHandler
        {
            SslOptions = tls, UseProxy = false, AllowAutoRedirect = false,
            KeepAlivePingDelay = TimeSpan.FromSeconds(30), KeepAlivePingTimeout = TimeSpan.FromSeconds(20),
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
        };
        // With an HttpClient, the channel leaves connecting to the handler and adds no back-off of its own.
        var client = new HttpClient(connections) { Timeout = System.Threading.Timeout.InfiniteTimeSpan };
        return GrpcChannel.ForAddress(endpoint,
            new GrpcChannelOptions { HttpClient = client, DisposeHttpClient = true, MaxReceiveMessageSize = null });
    }
}
