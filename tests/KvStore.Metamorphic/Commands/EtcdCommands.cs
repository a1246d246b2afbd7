using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Etcd.V3;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

/// <summary>The key and watch calls of the etcd API.</summary>
internal static class EtcdCommands
{
    public static async Task<string> EtcdPutAsync(Step step)
    {
        var request = PutOf(step);
        var response = await Client(step).PutAsync(request);
        return $"{step.Seen.Written(Keys.Etcd, request.Key.ToStringUtf8(), (ulong)response.Header.Revision)} "
            + $"replaced {step.Seen.Past(Keys.Etcd, EntryOf(response.PrevKv))}";
    }

    public static async Task<string> EtcdRangeAsync(Step step)
    {
        var unit = step.Unit();
        var request = new RangeRequest
        {
            Key = Bytes(unit), RangeEnd = step.Chance(50) ? EndOf(unit) : Bytes("\0"), Limit = step.OneOf(0, 2),
            SortTarget = step.OneOf(RangeRequest.Types.SortTarget.Key, RangeRequest.Types.SortTarget.Version),
            SortOrder = step.OneOf(RangeRequest.Types.SortOrder.Ascend, RangeRequest.Types.SortOrder.Descend),
            Revision = step.Chance(50) && step.Mark(Keys.Etcd) is { } mark ? (long)step.RevisionAt(mark, unit) : 0,
        };
        return Describe(step, await Client(step).RangeAsync(request));
    }

    public static async Task<string> EtcdDeleteAsync(Step step)
    {
        var unit = step.Unit();
        var request = new DeleteRangeRequest { Key = Bytes(step.Key(unit)), RangeEnd = EndOf(unit), PrevKv = true };
        var response = await Client(step).DeleteRangeAsync(request);
        return $"{response.Deleted} {step.Seen.Past(Keys.Etcd, EntriesOf(response.PrevKvs))}";
    }

    /// <summary>Runs the compare-and-swap transaction with which Kubernetes updates a key.</summary>
    public static async Task<string> EtcdTxnAsync(Step step)
    {
        var put = PutOf(step);
        var get = new RangeRequest { Key = put.Key };
        var revision = (await Client(step).RangeAsync(get)).Kvs.FirstOrDefault()?.ModRevision ?? 0;
        var compare = new Compare
        {
            Key = put.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = revision + step.OneOf(0, 0, 1),
        };
        var response = await Client(step).TxnAsync(new TxnRequest
        {
            Compare = { compare }, Success = { new RequestOp { RequestPut = put } },
            Failure = { new RequestOp { RequestRange = get } },
        });
        return response.Succeeded
            ? step.Seen.Written(Keys.Etcd, put.Key.ToStringUtf8(), (ulong)response.Header.Revision)
            : Describe(step, response.Responses[0].ResponseRange);
    }

    /// <summary>
    /// Deletes all keys from a start key on, and puts that key before or after the deletion, at one revision.
    /// </summary>
    public static async Task<string> EtcdReplaceAsync(Step step)
    {
        var put = PutOf(step);
        var delete = new DeleteRangeRequest { Key = put.Key, RangeEnd = Bytes("\0") };
        List<RequestOp> operations = [new() { RequestDeleteRange = delete }, new() { RequestPut = put }];
        if (step.OneOf("put last", "put last", "put first") == "put first") operations.Reverse();
        var response = await Client(step).TxnAsync(new TxnRequest { Success = { operations } });
        return $"{response.Responses.Sum(each => each.ResponseDeleteRange?.Deleted)} deleted, "
            + step.Seen.Written(Keys.Etcd, put.Key.ToStringUtf8(), (ulong)response.Header.Revision);
    }

    /// <summary>
    /// Replays the events since a recorded point in history. The response to a progress request shows that the last of
    /// them has arrived.
    /// </summary>
    public static async Task<string> EtcdWatchAsync(Step step)
    {
        if (step.Mark(Keys.Etcd) is not { } mark) return Step.Skipped;
        var unit = step.Unit();
        var create = new WatchCreateRequest
        {
            Key = Bytes(unit), RangeEnd = EndOf(unit), StartRevision = (long)step.RevisionAt(mark, unit), PrevKv = true,
        };
        using var call = new Watch.WatchClient(step.Client.Etcd).Watch();
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        await call.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new() });
        List<KvWatchEvent> events = [];
        await foreach (var response in call.ResponseStream.ReadAllAsync())
        {
            if (response.CompactRevision != 0) throw new KvCompactedException("The watch was cancelled.");
            if (response.Canceled) return $"cancelled: {response.CancelReason}";
            if (response is { Created: false, Events.Count: 0 }) break;
            events.AddRange(response.Events.Select(each =>
                new KvWatchEvent((KvWatchEventKind)each.Type, EntryOf(each.Kv)!.Value, EntryOf(each.PrevKv))));
        }
        return step.Seen.Events(Keys.Etcd, events);
    }

    public static KV.KVClient Client(Step step) => new(step.Client.Etcd);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static ByteString EndOf(string prefix) => Bytes(prefix[..^1] + (char)(prefix[^1] + 1));

    private static PutRequest PutOf(Step step)
    {
        var leases = step.Client.EtcdLeases;
        var put = new PutRequest { Key = Bytes(step.Key()), Value = Bytes(step.Value), PrevKv = true };
        var mode = step.OneOf("plain", "lease", "lease", "ignore-lease");
        if (mode == "lease" && step.Recent(leases) is { } index) put.Lease = (long)leases[index].Value;
        put.IgnoreLease = mode == "ignore-lease";
        return put;
    }

    private static string Describe(Step step, RangeResponse response) =>
        $"{response.Count} {response.More} {step.Seen.Past(Keys.Etcd, EntriesOf(response.Kvs))}";

    private static IEnumerable<KvEntry> EntriesOf(IEnumerable<KeyValue> pairs) =>
        pairs.Select(pair => EntryOf(pair)!.Value);

    private static KvEntry? EntryOf(KeyValue? pair) => pair is null ? null : new KvEntry(pair.Key.Memory,
        pair.Value.Memory, (ulong)pair.CreateRevision, (ulong)pair.ModRevision, (ulong)pair.Version,
        new KvLeaseId((ulong)pair.Lease));
}
