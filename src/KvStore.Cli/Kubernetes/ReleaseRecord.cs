using System.Globalization;
using System.Security.Cryptography;

namespace KvStore.Cli.Kubernetes;

/// <summary>
/// The state of a Helm release, stored in a secret that also provides the nodes' environment variables. It contains the
/// token, the initial members and the node id of each ordinal. <c>Join</c> is added once the cluster has been seen
/// running, and from then on prevents a node with an empty volume from bootstrapping a new cluster.
/// </summary>
internal sealed class ReleaseRecord(HelmRelease release, Secret secret)
{
    private const string NodeId = "NODE_ID_", Retiring = "RETIRING_", Join = "KVSTORE_Join", IssuerKey = "ISSUER";

    public bool IsBootstrapped => secret[Join] is not null;

    /// <summary>The <see cref="ICertificateIssuer.Name"/> of the issuer with which the release was installed.</summary>
    public string Issuer => secret.Require(IssuerKey);

    public List<int> Ordinals => OrdinalsWith(NodeId);

    /// <summary>The nodes whose removal has begun. Only their volumes are ever deleted.</summary>
    public List<int> RetiringOrdinals => OrdinalsWith(Retiring);

    public string Endpoints =>
        string.Join(',', Ordinals.Select(ordinal => $"https://{release.AddressesOf(ordinal).Client}"));

    /// <exception cref="CommandException">The release has not been prepared.</exception>
    public static async Task<ReleaseRecord> ReadAsync(KubernetesApi api, HelmRelease release,
        CancellationToken cancellationToken) =>
        await Secret.ReadAsync(api, release, release.RecordSecret, cancellationToken) is { Exists: true } secret
            ? new ReleaseRecord(release, secret)
            : throw new CommandException(ExitCode.NotFound, $"the secret {release.RecordSecret} does not exist in the "
                + $"namespace {release.Namespace}; install the chart with its hooks enabled");

    /// <summary>Creates the record of a new cluster, unless the release has one.</summary>
    /// <exception cref="CommandException">The record is missing although the release has volumes.</exception>
    public static async Task<ReleaseRecord> OpenAsync(KubernetesApi api, HelmRelease release, int replicas,
        string issuer, CancellationToken cancellationToken)
    {
        var secret = await Secret.ReadAsync(api, release, release.RecordSecret, cancellationToken);
        if (secret.Exists)
        {
            var record = new ReleaseRecord(release, secret);
            await record.UpdateClientAddressesAsync(cancellationToken);
            return record;
        }
        if (await NodeVolumes.ListAsync(api, release, cancellationToken) is [var claim, ..]
            && claim["metadata"] is { } kept)
            throw new CommandException(ExitCode.Error, $"the volume claim {kept["name"]} belongs to an existing "
                + $"cluster, but the secret {release.RecordSecret} is missing; restore the secret, or delete the "
                + "nodes' volume claims to bootstrap an empty cluster");
        secret["KVSTORE_Token"] = RandomNumberGenerator.GetHexString(32, lowercase: true);
        secret[IssuerKey] = issuer;
        for (var ordinal = 1; ordinal <= replicas; ordinal++)
        {
            var founder = FounderKeyOf(ordinal);
            secret[NodeId + ordinal] = secret[founder + "NodeId"] = $"{ordinal}";
            (secret[founder + "ClientAddress"], secret[founder + "PeerAddress"]) = release.AddressesOf(ordinal);
        }
        await secret.SaveAsync(cancellationToken);
        return new ReleaseRecord(release, secret);
    }

    public ulong IdOf(int ordinal) =>
        ulong.TryParse(secret[NodeId + ordinal], CultureInfo.InvariantCulture, out var id) ? id
            : throw new CommandException(ExitCode.Error,
                $"{NodeId}{ordinal} in the secret {release.RecordSecret} is not a node id");

    public Task MarkBootstrappedAsync(CancellationToken cancellationToken) =>
        IsBootstrapped ? Task.CompletedTask : SaveAsync(cancellationToken);

    public Task AddAsync(int ordinal, ulong id, CancellationToken cancellationToken)
    {
        secret[NodeId + ordinal] = $"{id}";
        return SaveAsync(cancellationToken);
    }

    public Task MarkRetiringAsync(IEnumerable<int> ordinals, CancellationToken cancellationToken)
    {
        foreach (var ordinal in ordinals) secret[Retiring + ordinal] = "true";
        return SaveAsync(cancellationToken);
    }

    public Task KeepAsync(int ordinal, CancellationToken cancellationToken)
    {
        secret[Retiring + ordinal] = null;
        return SaveAsync(cancellationToken);
    }

    public Task RemoveAsync(int ordinal, CancellationToken cancellationToken)
    {
        secret[NodeId + ordinal] = secret[Retiring + ordinal] = null;
        return SaveAsync(cancellationToken);
    }

    /// <summary>
    /// Saves the record and sets <c>Join</c>. This method is called only after the cluster has responded, so the
    /// cluster is known to be bootstrapped.
    /// </summary>
    private Task SaveAsync(CancellationToken cancellationToken)
    {
        secret[Join] = Endpoints;
        return secret.SaveAsync(cancellationToken);
    }

    private static string FounderKeyOf(int ordinal) => $"KVSTORE_Founders__{ordinal - 1}__";

    /// <summary>
    /// Makes the initial members' client addresses equal to those that their pods advertise, because a node otherwise
    /// does not recognize its own entry. The addresses change with <see cref="HelmRelease.QualifiesAddresses"/>.
    /// </summary>
    private async Task UpdateClientAddressesAsync(CancellationToken cancellationToken)
    {
        var outdated = Ordinals
            .Select(ordinal => (Key: FounderKeyOf(ordinal) + "ClientAddress", release.AddressesOf(ordinal).Client))
            .Where(each => secret[each.Key] is { } stored && stored != each.Client).ToList();
        if (outdated.Count == 0) return;
        foreach (var (key, address) in outdated) secret[key] = address;
        if (IsBootstrapped) secret[Join] = Endpoints;
        await secret.SaveAsync(cancellationToken);
    }

    private List<int> OrdinalsWith(string prefix) =>
    [
        .. secret.Keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal))
            .Select(key => int.TryParse(key[prefix.Length..], CultureInfo.InvariantCulture, out var n) ? n : 0)
            .Where(ordinal => ordinal > 0).Order(),
    ];
}
