using System.Text.Json;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using KvStore.Server.Requests;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// The member <c>writes</c> of a PATCH: writes of one key, which apply in order and have separate results. Each becomes
/// a transaction, because Kv.WriteInOrder takes writes of one kind.
/// </summary>
internal sealed class WriteList(HttpCall call, ByteString key)
{
    /// <summary>It is below the number of writes that a request can make with one idempotency key.</summary>
    public const int WritesMax = 250;

    private List<TransactionOperation> _writes = [];

    /// <summary>Returns false if the body has no writes.</summary>
    public bool TryRead(JsonInput json)
    {
        _writes = json.Objects("writes", ReadWrite);
        return _writes.Count <= WritesMax
            ? _writes.Count > 0 : throw json.Invalid($"writes: expected at most {WritesMax} elements");
    }

    public async Task CommitAsync()
    {
        var (batch, fence) = (new Batch(), call.Target.ReadFence());
        var first = await call.BeginWriteAsync().ConfigureAwait(false);
        if (first is not null)
        {
            batch.SessionGroup = first.SessionGroup;
            batch.SessionIndex = first.SessionIndex;
            batch.LowestAwaited = first.LowestAwaited;
        }
        batch.Operations.Add(_writes.Select((write, position) => new Operation
        {
            Transaction = new() { Success = { write } }, Fence = fence,
            Sequence = first is null ? 0 : first.Sequence + (ulong)position,
        }));

        var request = new WriteInOrderRequest { Keyspace = call.Target.Keyspace, Key = key, Batch = batch };
        var response = await call.CallAsync<WriteInOrderRequest, WriteInOrderResponse>(request).ConfigureAwait(false);
        call.NameLeaderOf(key);

        var updates = new UpdateJson(call);
        await call.SendJsonAsync(json =>
        {
            json.WriteBoolean("changed", response.Results.Any(result => result.Error is null));
            json.WriteObjects("results", _writes.Zip(response.Results),
                pair => WriteResult(json, updates, pair.First, pair.Second));
        }).ConfigureAwait(false);
    }

    private static void WriteResult(Utf8JsonWriter json, UpdateJson updates, TransactionOperation write,
        OperationResult result)
    {
        if (result.Error is { } error)
        {
            json.WriteStartObject("error");
            new Problem(Errors.FromProto(error)).WriteMembers(json, MethodOf(write));
            json.WriteEndObject();
            return;
        }

        json.WriteString("revision", $"{result.Transaction.Revision}");
        var only = result.Transaction.Results[0];
        if (only.Delete is { } delete) json.WriteNumber("deleted", delete.Deleted);
        else if (only.Put?.Update is { } update) updates.WriteResult(json, write.Put.Update, update);
    }

    /// <summary>Returns the method of the single request that has the same effect.</summary>
    private static string MethodOf(TransactionOperation write) =>
        write.Put is null ? "DELETE" : write.Put.Update is null ? "PUT" : "PATCH";

    private TransactionOperation ReadWrite(JsonInput json)
    {
        if (json.Object("delete", _ => new TransactionDelete { Key = key }) is { } delete)
            return new() { Delete = delete };
        var put = json.Object("put", each => TransactionJson.ReadPut(each, key))
            ?? json.Object("update", each => TransactionJson.ReadUpdate(each, key))
            ?? throw json.Invalid("expected one of the members put, delete and update");
        return put.Update?.NumberedPut is null
            ? new() { Put = put } : throw json.Invalid("a numbered put needs a request of its own");
    }
}
