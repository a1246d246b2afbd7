using System.Globalization;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Endpoints;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>
/// Chooses the fields of one request by their names, for all APIs alike. The first requests of a method are plain ones
/// for a tenant that the visitor may read, and for one that it may not. The later ones are random.
/// </summary>
internal sealed class RequestValues
{
    private static readonly string[] Essential =
    [
        "keyspace", "key", "name", "prefix", "start", "end", "rangeend", "index", "definition", "fields", "pointer",
        "batches", "operations", "success", "then", "puts", "intervals", "snapshot", "leader", "watchid", "user",
        "role", "permissions", "perm", "password", "leases", "batch", "limit",
    ];

    private readonly MarkedCluster _scene;
    private readonly Random _random;
    private readonly bool _isPlain;
    private readonly double _density;
    private readonly string _keyspace;
    private readonly string _tenant;
    private readonly RangeDescriptor _range;

    /// <param name="sample">The number of earlier requests of this method.</param>
    public RequestValues(MarkedCluster scene, Random random, int sample)
    {
        _scene = scene;
        _random = random;
        _isPlain = sample < 2;
        _density = _isPlain ? 0 : Pick(0.05, 0.2, 0.5);
        _keyspace = _isPlain ? "shop" : Pick(MarkedCluster.Keyspaces);
        _tenant = sample switch { 0 => scene.OwnTenant, 1 => Pick(scene.ClosedTenants), _ => Pick(scene.Tenants) };
        _range = Pick(scene.PastRanges.Where(range => range.Keyspace == _keyspace).ToArray());
    }

    public string Keyspace => _keyspace;

    public T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    /// <summary>Decides whether an optional field is set.</summary>
    public bool Includes(string field) => Normalize(field) switch
    {
        // A node must never be given an address to contact.
        var name when name.Contains("address", StringComparison.Ordinal) => false,
        var name when name.EndsWith("url", StringComparison.Ordinal) => false,
        "peerurls" => false,
        "rangeid" or "epoch" => true,
        "route" => !_isPlain && _random.Next(2) == 0,
        var name when Essential.Contains(name) => _isPlain || _random.Next(4) > 0,
        _ => _random.NextDouble() < _density,
    };

    public string Text(string field) => Normalize(field) switch
    {
        var name when name.EndsWith("base64", StringComparison.Ordinal) =>
            Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes(Text(name[..^6]))),
        "keyspace" or "furtherkeyspaces" => _keyspace,
        "prefix" or "start" => Usually($"{_tenant}/", "", $"{Pick(_scene.Tenants)}/"),
        "end" or "rangeend" => Usually($"{_tenant}0", "", "\0", $"{Pick(_scene.Tenants)}0"),
        "key" or "nearkey" or "pendingkeys" =>
            Usually($"{_tenant}/plain", $"{_tenant}/", $"{_tenant}/zz", $"queue/{_tenant}/sequence", "\0"),
        "name" => Usually(_tenant, $"{_tenant}/lock", _keyspace, Pick(MarkedCluster.VisitorNames), "root"),
        "lock" => $"{_tenant}/lock",
        "user" => Pick(MarkedCluster.VisitorNames),
        "role" or "roles" => Pick("root", "admin", Pick(MarkedCluster.VisitorNames)),
        "password" => UserCluster.Password,
        "lease" => Number("lease").ToString("x", CultureInfo.InvariantCulture),
        "id" => Pick("1", "job"),
        "receipt" => ForgeReceipt(),
        "pointer" => "/v",
        "cron" => "0 0 1 1 *",
        "timezone" => "UTC",
        "value" or "payload" or "jsonmergepatch" => """{"v":"new"}""",
        var name => Number(name).ToString(CultureInfo.InvariantCulture),
    };

    public ulong Number(string field) => Normalize(field) switch
    {
        "lease" or "leases" or "id" => Pick(_scene.Leases),
        "rangeid" => _range.RangeId,
        "epoch" => Usually(_range.Epoch, _range.Epoch + 1),
        "group" or "groupid" => _range.Group,
        "ttlms" or "windowms" or "ttl" => 1000,
        _ => Usually(1UL, 2UL, 3UL),
    };

    private static string Normalize(string field) =>
        field.Replace("_", "", StringComparison.Ordinal).ToLowerInvariant();

    private string ForgeReceipt()
    {
        var key = $"{Pick("queue", "scheduler")}/{_tenant}/jobs/1";
        var fence = new Fence { Lock = key, Token = Number("token") };
        return new JobReceipt("1", ByteString.CopyFromUtf8(key), Attempt: 1, fence, Number("lease")).ToText();
    }

    private T Usually<T>(T usual, params T[] others) => _isPlain || _random.Next(2) == 0 ? usual : Pick(others);
}
