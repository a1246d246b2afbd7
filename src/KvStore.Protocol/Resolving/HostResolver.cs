using System.Net;
using System.Net.Sockets;

namespace KvStore.Protocol.Resolving;

/// <summary>
/// Finds the addresses for each new connection, so that slow DNS delays only the first one. Thread-safe.
/// </summary>
/// <remarks>
/// Every connection starts a lookup, because addresses change. If the lookup fails or is slow, the connection uses the
/// last addresses, and a late answer serves the next connection. That includes the failure "no such name", which glibc
/// also reports for an outage of DNS if another source of names follows it in nsswitch.conf.
/// </remarks>
internal sealed class HostResolver(HostLookups lookups, TimeProvider time)
{
    /// <summary>How long after its start a lookup is awaited, if there is an earlier answer.</summary>
    public static readonly TimeSpan RefreshWaitMax = TimeSpan.FromMilliseconds(200);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Host> _hosts = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The resolver that all connections of a node share. Each client has its own.</summary>
    public static HostResolver OfProcess { get; } = new(HostLookups.OfSystem, Ambient.Time);

    /// <param name="name">A host name or an IP address.</param>
    /// <param name="firstWaitMax">How long to wait if there is no earlier answer. It may be infinite.</param>
    /// <param name="cancellationToken">Cancels the wait. The lookup continues.</param>
    /// <exception cref="SocketException">No address is known.</exception>
    public async ValueTask<IPAddress[]> ResolveAsync(string name, TimeSpan firstWaitMax,
        CancellationToken cancellationToken)
    {
        if (IPAddress.TryParse(name, out var literal)) return [literal];
        var (lookup, waitMax) = Refresh(name, firstWaitMax);
        await lookup.WaitAsync(waitMax, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return AddressesOf(name);
    }

    /// <summary>Like <see cref="ResolveAsync"/>, for callers that must not depend on the thread pool.</summary>
    public IPAddress[] Resolve(string name, TimeSpan firstWaitMax)
    {
        if (IPAddress.TryParse(name, out var literal)) return [literal];
        var (lookup, waitMax) = Refresh(name, firstWaitMax);
        lookup.Wait(waitMax);
        return AddressesOf(name);
    }

    /// <summary>Starts the first lookup of a name early, so that a later failover does not wait for DNS.</summary>
    public void Prefetch(string name)
    {
        if (!HasAddresses(name)) Refresh(name, TimeSpan.Zero);
    }

    /// <summary>Stores an address at which the host was found without DNS. It applies until DNS next answers.</summary>
    public void Assume(string name, IPAddress address)
    {
        lock (_gate)
            if (!LeadsTo(name, address)) HostOf(name).Known = new([address]);
    }

    /// <summary>Whether the last answer for a host name includes an address.</summary>
    public bool LeadsTo(string name, IPAddress address)
    {
        lock (_gate) return HostOf(name).Known?.Addresses.Contains(address) == true;
    }

    /// <summary>Whether the name is an IP address, or has addresses that a connection can fall back on.</summary>
    public bool HasAddresses(string name)
    {
        if (IPAddress.TryParse(name, out _)) return true;
        lock (_gate) return HostOf(name).Known is { Error: SocketError.Success };
    }

    /// <summary>Returns the names whose first lookup is still running.</summary>
    public List<string> AwaitedNames()
    {
        lock (_gate) return [.. _hosts.Keys.Where(name => HostOf(name) is { Known: null, Lookup: not null })];
    }

    private (Task Lookup, TimeSpan WaitMax) Refresh(string name, TimeSpan firstWaitMax)
    {
        lock (_gate)
        {
            var host = HostOf(name);
            if (host.Lookup is null) (host.Lookup, host.BeganAt) = (lookups.StartAsync(name), time.GetTimestamp());
            if (host.Known is not { Error: SocketError.Success }) return (host.Lookup, firstWaitMax);

            var left = RefreshWaitMax - time.GetElapsedTime(host.BeganAt);
            return (host.Lookup, left > TimeSpan.Zero ? left : TimeSpan.Zero);
        }
    }

    private IPAddress[] AddressesOf(string name)
    {
        lock (_gate)
            return HostOf(name).Known switch
            {
                { Error: SocketError.Success } known => known.Addresses,
                { } failed => throw new SocketException((int)failed.Error,
                    $"The DNS lookup of {name} has failed ({failed.Error})"),
                null => throw new SocketException((int)SocketError.TryAgain,
                    $"The DNS lookup of {name} has not finished"),
            };
    }

    /// <summary>Returns the state of a name, after it has stored the result of a finished lookup.</summary>
    private Host HostOf(string name)
    {
        if (!_hosts.TryGetValue(name, out var host)) _hosts.Add(name, host = new());
        if (host.Lookup is not { IsCompleted: true } finished) return host;

        host.Lookup = null;
        var result = finished.GetAwaiter().GetResult();
        if (result.Error == SocketError.Success || host.Known?.Error != SocketError.Success) host.Known = result;
        return host;
    }

    private sealed class Host
    {
        /// <summary>The last addresses. It is the last failure only if no lookup has ever succeeded.</summary>
        public LookupResult? Known { get; set; }

        /// <summary>The lookup whose result is not yet stored in <see cref="Known"/>.</summary>
        public Task<LookupResult>? Lookup { get; set; }

        public long BeganAt { get; set; }
    }
}
