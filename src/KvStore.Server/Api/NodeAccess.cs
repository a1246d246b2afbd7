using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Http;
using KvStore.Server.Issuers;
using KvStore.Server.RateLimits;
using KvStore.Server.Requests;
using KvStore.Server.Tls;
using KvStore.Server.UserManagement;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Api;

/// <summary>Creates and connects the authentication and authorization components of a node.</summary>
internal sealed class NodeAccess : IDisposable
{
    private readonly RangeResolver _ranges;
    private readonly KeyRefresher _issuerKeys;

    public NodeAccess(KvNode node, RangeResolver ranges, Router router, KvStoreServerOptions options, ITimeSource time,
        UserRateLimiter rateLimiter, AuditLog? audit, TimeProvider wallClock, NodeTls? tls = null,
        ILoggerFactory? loggers = null)
    {
        Gate = new AccessGate(node.Users, options, () => node.Map, rateLimiter, audit, wallClock);
        (_ranges, Running) = (ranges, new RunningCalls(node.Users, wallClock));
        var (tokens, passwords) = (new Tokens(wallClock), new Passwords());
        EtcdTokens = new EtcdTokens(Gate, tokens, options);
        var changes = new UserChanges(node, ranges, router, options.Tls, time);
        _issuerKeys = new KeyRefresher(node.Users, changes, wallClock,
            (loggers ?? NullLoggerFactory.Instance).CreateLogger<KeyRefresher>());
        Callers = new CallerAuthenticator(Gate, tokens, EtcdTokens,
            new TokenAuthenticator(Gate, _issuerKeys, new IdentityRecorder(Gate, changes, wallClock), wallClock));
        var signIns = new PasswordAuthenticator(Gate, node.Users, passwords);
        var requests = new AccessRequestBuilder(ranges, new QueriedPrefixes(node, time));
        Calls = new GuardedCalls(Gate, Callers, requests, Running);
        Leases = new LeaseAccess(node.Leases, node.Groups, router, Gate);
        Claims = new LockAccessRules(node, router, Gate, Leases);
        Metrics = new MetricsAccess(Gate, Callers, signIns);
        EtcdAccounts = new EtcdAccounts(node, ranges, Gate, changes, options);
        Passwords = passwords;
        Changes = changes;
        Users = new UsersService(node, Gate, changes, passwords, signIns, tokens, EtcdAccounts,
            new CertificateRevocations(node, ranges, changes, tls));
    }

    public AccessGate Gate { get; }
    public CallerAuthenticator Callers { get; }
    public GuardedCalls Calls { get; }
    public RunningCalls Running { get; }
    public LeaseAccess Leases { get; }
    public LockAccessRules Claims { get; }
    public MetricsAccess Metrics { get; }
    public UsersService Users { get; }
    public UserChanges Changes { get; }
    public EtcdAccounts EtcdAccounts { get; }
    public EtcdTokens EtcdTokens { get; }
    public Passwords Passwords { get; }

    /// <summary>
    /// Returns the authorizer for a watch stream, or null if access control and auditing are both disabled.
    /// </summary>
    public WatchAccess? ForWatches(RequestContext context) =>
        Gate.IsOn ? new WatchAccess(Gate, Running, _ranges, context.Caller) : null;

    public void Dispose()
    {
        Running.Dispose();
        _issuerKeys.Dispose();
    }
}
