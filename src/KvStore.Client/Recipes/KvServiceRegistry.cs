using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

namespace KvStore.Client.Recipes;

/// <summary>
/// A registry for service discovery. Each instance is a key <c>services/SERVICE/INSTANCE</c> that is attached to a
/// lease. The key is deleted when the registration is disposed, or when the process stops renewing the lease.
/// Thread-safe.
/// </summary>
/// <remarks>
/// An instance is listed once <see cref="RegisterAsync"/> returns. After its process dies, it stays listed for at most
/// one time to live, plus the duration of a leader change. Callers therefore still need timeouts. Each list that
/// <see cref="WatchAsync"/> yields is one snapshot.
/// </remarks>
/// <example>
/// <code>
/// var registry = new KvServiceRegistry(client);
/// await using var registration = await registry.RegisterAsync("billing", "billing-1", "http://10.0.0.7:8080");
/// await foreach (var instances in registry.WatchAsync("billing"))
///     balancer.Use(
///         from instance in instances where instance.Health == KvServiceHealth.Serving select instance.Address);
/// </code>
/// </example>
public sealed class KvServiceRegistry
{
    /// <summary>The default time for which an instance stays registered without renewing its lease: 10 s.</summary>
    public static readonly TimeSpan DefaultTimeToLive = TimeSpan.FromSeconds(10);

    private readonly IKvClient _client;
    private readonly string _prefix;

    /// <summary>Creates a registry.</summary>
    /// <param name="client">The client whose default keyspace holds the registry.</param>
    /// <param name="prefix">The prefix of all keys, which must end with <c>/</c>.</param>
    /// <exception cref="KvInvalidArgumentException">The prefix does not end with <c>/</c>, starts with <c>/</c>, or is
    /// longer than 2,000 bytes.</exception>
    public KvServiceRegistry(IKvClient client, string prefix = "services/")
    {
        ArgumentNullException.ThrowIfNull(client);
        (_client, _prefix) = (client, RecipeNames.Prefix(prefix));
    }

    /// <summary>
    /// Registers an instance until the result is disposed. If its lease expires during an outage or is revoked, the
    /// instance registers again automatically. If two processes register the same instance, the later entry wins.
    /// </summary>
    /// <param name="service">The service's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="instance">The instance's name, 1 to 500 bytes without <c>/</c>. It must be unique within the
    /// service.</param>
    /// <param name="address">The address to list for the instance.</param>
    /// <param name="health">The initial health.</param>
    /// <param name="timeToLive">The lease's time to live, at least <see cref="KvLeases.TimeToLiveMin"/>, or null for
    /// <see cref="DefaultTimeToLive"/>.</param>
    /// <param name="cancellationToken">Cancels the call. The instance may stay registered until its lease
    /// expires.</param>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvServiceRegistration> RegisterAsync(string service, string instance, string address,
        KvServiceHealth health = KvServiceHealth.Serving, TimeSpan? timeToLive = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        var key = PrefixOf(service) + RecipeNames.Part(instance, "instance name");
        var registration =
            new KvServiceRegistration(_client, key, instance, address, timeToLive ?? DefaultTimeToLive);
        await registration.StartAsync(health, cancellationToken).ConfigureAwait(false);
        return registration;
    }

    /// <summary>
    /// Lists the instances of a service, ordered by name. The list is a linearizable snapshot.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public async Task<IReadOnlyList<KvServiceInstance>> ListAsync(string service,
        CancellationToken cancellationToken = default)
    {
        var prefix = PrefixOf(service);
        return Sorted(service, prefix,
            await PrefixSnapshots.ReadAsync(_client, prefix, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>
    /// Yields the current instances of a service and then a new list after each change, until it is cancelled. It
    /// resumes after lost connections and node restarts. The newest list is always delivered, but a list that was
    /// replaced quickly may be skipped, and a list may be delivered twice.
    /// </summary>
    /// <exception cref="KvUnavailableException">A list could not be read within <see cref="KvClientOptions.Timeout"/>.
    /// The caller can keep the last list and watch again.</exception>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public async IAsyncEnumerable<IReadOnlyList<KvServiceInstance>> WatchAsync(string service,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var prefix = PrefixOf(service);
        await foreach (var state in PrefixSnapshots.FollowAsync(_client, prefix, cancellationToken)
            .ConfigureAwait(false))
            yield return Sorted(service, prefix, state);
    }

    private string PrefixOf(string service) => $"{_prefix}{RecipeNames.Part(service, "service name")}/";

    internal static KvServiceInstance[] Sorted(string service, string prefix, Dictionary<string, KvEntry> state) =>
        [.. state.Where(pair => !pair.Key.EndsWith('/')).OrderBy(pair => pair.Key, StringComparer.Ordinal).Select(
            pair => KvServiceInstance.Read(service, pair.Key[prefix.Length..], pair.Value))];
}
