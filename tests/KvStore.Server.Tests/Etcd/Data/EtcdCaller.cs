using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>The generated etcd clients of one connection, and short forms of their requests.</summary>
internal sealed class EtcdCaller(CallInvoker invoker)
{
    public KV.KVClient Kv { get; } = new(invoker);

    public Lease.LeaseClient Leases { get; } = new(invoker);

    public KvStore.Etcd.V3.Locking.Lock.LockClient Locks { get; } = new(invoker);

    public KvStore.Etcd.V3.Locking.Election.ElectionClient Elections { get; } = new(invoker);

    public Maintenance.MaintenanceClient Maintenance { get; } = new(invoker);
    public KvStore.Etcd.V3.Cluster.ClusterClient Cluster { get; } = new(invoker);

    /// <summary>
    /// Call options with a deadline that is long enough for a busy machine. The server allows only ten seconds for a
    /// call that has no deadline.
    /// </summary>
    public static CallOptions Patient => new(deadline: DateTime.UtcNow + Patiently.Limit);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static RangeRequest Key(string key) => new() { Key = Bytes(key) };

    /// <summary>All keys that start with the folder's name and a slash.</summary>
    public static RangeRequest Folder(string name) => new() { Key = Bytes($"{name}/"), RangeEnd = Bytes($"{name}0") };

    public static RequestOp Put(string key, string value = "") =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(value) } };

    public static RequestOp Get(RangeRequest range) => new() { RequestRange = range };

    public static string KeysOf(IEnumerable<KeyValue> entries) =>
        string.Join(' ', entries.Select(entry => entry.Key.ToStringUtf8()));

    /// <summary>Asserts etcd's exact status code, and its text after "etcdserver: ".</summary>
    public static async Task FailsAsync(StatusCode code, string text, Task call)
    {
        var error = await Assert.ThrowsAsync<RpcException>(() => call);
        Assert.True(error.StatusCode == code && error.Status.Detail == $"etcdserver: {text}", error.Message);
    }

    /// <summary>Returns the revision of the write.</summary>
    public async Task<long> PutAsync(string key, string value = "", long lease = 0) =>
        (await PutAsync(new PutRequest { Key = Bytes(key), Value = Bytes(value), Lease = lease })).Header.Revision;

    public Task<PutResponse> PutAsync(PutRequest request) => Kv.PutAsync(request, Patient).ResponseAsync;

    public Task<RangeResponse> RangeAsync(RangeRequest request) => Kv.RangeAsync(request, Patient).ResponseAsync;

    public Task<DeleteRangeResponse> DeleteAsync(DeleteRangeRequest request) =>
        Kv.DeleteRangeAsync(request, Patient).ResponseAsync;

    public Task<TxnResponse> TxnAsync(TxnRequest request) => Kv.TxnAsync(request, Patient).ResponseAsync;

    public Task<TxnResponse> TxnAsync(params RequestOp[] success) => TxnAsync(new TxnRequest { Success = { success } });

    public Task<CompactionResponse> CompactAsync(long revision) =>
        Kv.CompactAsync(new CompactionRequest { Revision = revision }, Patient).ResponseAsync;

    public Task<LeaseGrantResponse> GrantAsync(long id = 0, long ttl = 3600) =>
        Leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = ttl }, Patient).ResponseAsync;

    public Task<LeaseRevokeResponse> RevokeAsync(long id) =>
        Leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, Patient).ResponseAsync;

    public Task<LeaseTimeToLiveResponse> TimeToLiveAsync(long id) =>
        Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true }, Patient).ResponseAsync;

    /// <summary>Renews the leases on one stream, half-closes it, and returns each response's id and TTL.</summary>
    public async Task<List<(long Id, long Ttl)>> KeepAliveAsync(params long[] ids)
    {
        using var call = Leases.LeaseKeepAlive(Patient);
        foreach (var id in ids) await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
        await call.RequestStream.CompleteAsync();
        return await call.ResponseStream.ReadAllAsync().Select(response => (response.ID, response.TTL)).ToListAsync();
    }

    public EtcdWatchCall Watch(Metadata? headers = null) =>
        new(new Watch.WatchClient(invoker).Watch(Patient.WithHeaders(headers ?? [])));
}
