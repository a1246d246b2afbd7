using System.Collections.Concurrent;
using KvStore.Client;
using KvStore.Client.Standby;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Shared.Checks;

namespace KvStore.Jepsen.Checks;

/// <summary>A running KvStore cluster, in which the check has a keyspace and lock names of its own.</summary>
/// <param name="mayExist">Whether an earlier process may have created the keyspace.</param>
internal sealed class RunningCluster(CheckTarget target, string keyspace, bool mayExist) : IRunningStore
{
    private const string Probe = "probe";
    private static readonly TimeSpan SplitTimeMax = TimeSpan.FromSeconds(20), Patience = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);
    /// <summary>The keys between the prefixes of the workloads, at which the default keyspace is split too.</summary>
    private static readonly string[] Splits = ["g", "n", "t"];

    private readonly ConcurrentBag<string> _unresponsive = [];
    private bool _mayExist = mayExist;

    public string RemovalCommand => $"kvctl keyspace drop {keyspace} --yes";

    public async Task<(string Description, CheckPlan Plan)> PrepareAsync(CancellationToken cancellationToken)
    {
        await EndpointSurvey.RequireOneClusterAsync(Endpoints(),
            (endpoint, timeout) => WritableClusterAtAsync(endpoint, timeout, cancellationToken));
        await using var client = await KvClient.ConnectAsync([target.Endpoints], AdminOptions(), cancellationToken);
        try
        {
            await CreateKeyspaceAsync(client, cancellationToken);
            await client.Keyspace(keyspace).CompareAndSwapAsync(Probe, KvExpectation.Absent, "",
                cancellationToken: cancellationToken);
            await using var own = CreateClient(AdminOptions());
            await using var held = await own.Locks.AcquireAsync($"of {Probe}", cancellationToken: cancellationToken);
        }
        catch (KvPermissionDeniedException e)
        {
            throw new CheckException(CheckFailureKind.Permission, $"{e.Message.TrimEnd('.')}. A check needs admin on "
                + "cluster, and readwrite on all keyspaces and locks, as the role admin has.");
        }
        await SplitAsync(client, cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var groups = map.Ranges.Where(range => range.Keyspace == keyspace).DistinctBy(range => range.Group).Count();
        var description = $"the KvStore cluster at {target.Endpoints} (keyspace {keyspace}, in "
            + $"{(groups == 1 ? "one Raft group" : $"{groups} Raft groups")}"
            + $"{string.Concat(_unresponsive.Order().Select(endpoint => $"; {endpoint} did not respond"))})";

        return (description, await BeginIndexAsync(client, cancellationToken));
    }

    public KvClient CreateClient(KvClientOptions options)
    {
        (options.DefaultKeyspace, options.LockScope) = (keyspace, KvLockScope.Keyspace);
        return KvClient.Create([target.Endpoints], WithCredentials(options));
    }

    public async Task WarmUpAsync(KvClient client, CancellationToken cancellationToken)
    {
        var patient = new KvReadOptions { Timeout = Patience };
        foreach (var key in Splits.Append(Probe)) await client.GetAsync(key, patient, cancellationToken);
    }

    public async Task RemoveAsync()
    {
        if (!_mayExist) return;
        using var limit = new CancellationTokenSource(Patience);
        try
        {
            var options = AdminOptions();
            options.Timeout = Patience;
            await using var client = KvClient.Create([target.Endpoints], options);
            await client.Keyspaces.DropAsync(keyspace, limit.Token);
        }
        catch (KvNotFoundException)
        {
            _mayExist = false;
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            var cause = e is KvException ? e.Message.TrimEnd('.') : "the cluster did not respond in time";
            throw new IOException($"The check's keyspace could not be removed: {cause}. Remove it with: "
                + RemovalCommand, e);
        }
    }

    /// <summary>Splits the list of endpoints, in which a bare port uses the preceding host.</summary>
    private List<string> Endpoints()
    {
        const StringSplitOptions Tidy = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;
        List<string> endpoints = [];
        foreach (var text in target.Endpoints.Split(',', Tidy))
            endpoints.Add(endpoints is [.., var last] && text.All(char.IsAsciiDigit)
                ? $"{last[..last.LastIndexOf(':')]}:{text}" : text);

        return endpoints;
    }

    /// <summary>The endpoints may also list a standby or a replaced primary, which the SDK avoids by itself.</summary>
    private async Task<string?> WritableClusterAtAsync(string endpoint, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        try
        {
            await using var client = KvClient.Create([endpoint],
                WithCredentials(new KvClientOptions { Timeout = timeout, ConnectTimeout = timeout }));
            var map = await client.Cluster.MapAsync(cancellationToken);
            return map.Role is null or { Kind: KvClusterRoleKind.Primary, IsTrial: false } ? map.ClusterId : null;
        }
        catch (KvException)
        {
            _unresponsive.Add(endpoint);
            return null;
        }
    }

    private async Task CreateKeyspaceAsync(KvClient client, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _mayExist = true;
        try
        {
            // A cancelled call could create the keyspace after its removal.
            await client.Keyspaces.CreateAsync(keyspace, cancellationToken: CancellationToken.None);
        }
        catch (KvException e) when (e is KvPermissionDeniedException or KvPreconditionFailedException)
        {
            _mayExist = false;
            throw;
        }
    }

    /// <summary>Spreads the keyspace over several groups, as far as the cluster allows within the time limit.</summary>
    private async Task SplitAsync(KvClient client, CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        var etcd = map.Keyspaces.Where(each => each.IsEtcd).Select(each => each.Name).ToList();
        var onlyEtcd = map.Ranges.GroupBy(range => range.Group)
            .Count(group => group.All(range => etcd.Contains(range.Keyspace)));
        var otherGroups = map.Groups.Count(group => group.Id != 0) - onlyEtcd - 1;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(SplitTimeMax);
        for (var done = 0; done < Math.Min(Splits.Length, otherGroups) && !limit.IsCancellationRequested;)
        {
            try
            {
                await client.Cluster.SplitRangeAsync(Splits[done], new() { Keyspace = keyspace }, limit.Token);
                done++;
            }
            catch (Exception e) when (e is KvPreconditionFailedException or KvTimeoutException
                or KvException { IsTransient: true } or OperationCanceledException)
            {
                // A group is unavailable, or takes part in another move.
                await Task.Delay(RetryPause, cancellationToken);
            }
        }
    }

    /// <summary>Starts the build of the check's index, which the drop of the keyspace removes again.</summary>
    /// <returns>The workloads that can run, depending on whether the cluster has accepted the index.</returns>
    private async Task<CheckPlan> BeginIndexAsync(KvClient client, CancellationToken cancellationToken)
    {
        try
        {
            await client.Keyspace(keyspace).Indexes.BeginCreateAsync(SeatWorkload.Index, cancellationToken);
            return CheckPlan.Complete;
        }
        catch (KvException e) when (e is KvPreconditionFailedException or KvPermissionDeniedException)
        {
            return CheckPlan.WithoutIndex($"the cluster has refused its index: {e.Message.TrimEnd('.')}");
        }
    }

    private KvClientOptions AdminOptions() =>
        WithCredentials(new KvClientOptions { Timeout = target.Timeout, ConnectTimeout = target.Timeout });

    private KvClientOptions WithCredentials(KvClientOptions options)
    {
        (options.AuthorityFile, options.CertificateFile, options.KeyFile) =
            (target.AuthorityFile, target.CertificateFile, target.KeyFile);
        (options.User, options.Password, options.TokenFile) = (target.User, target.Password, target.TokenFile);
        return options;
    }
}
