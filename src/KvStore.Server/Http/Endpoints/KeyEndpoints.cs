using System.Globalization;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Reads and writes single keys.</summary>
internal static class KeyEndpoints
{
    public static async Task GetAsync(HttpCall call)
    {
        var (target, conditions, headers) = (call.Target, call.Exchange.RequestHeaders, call.Exchange.ResponseHeaders);
        var request = new GetRequest
        {
            Keyspace = target.Keyspace, Key = KeyOf(call), Consistency = target.ReadConsistency(),
            MaxStalenessMs = target.ReadMaxStaleness(), Revision = target.Number("revision") ?? 0,
        };
        var response = await call.CallAsync<GetRequest, GetResponse>(request).ConfigureAwait(false);
        call.NameLeaderOf(request.Key);
        if (response.Kv is not { } entry)
        {
            // A missing key is a common result, so it is reported without the cost of an exception.
            var error = new NodeError(NodeErrorCode.NotFound, "the key does not exist");
            new Problem(error with { Reason = NodeErrorReason.KeyNotFound }).Send(call.Exchange);
            return;
        }
        SetTag(call, entry.ModRevision);
        if (EntityTags.Parse(conditions.IfMatch)?.Matches(entry.ModRevision) == false) throw PreconditionFailed();
        if (EntityTags.Parse(conditions.IfNoneMatch)?.Matches(entry.ModRevision) == true)
        {
            call.Exchange.Status = StatusCodes.Status304NotModified;
            return;
        }
        headers["KvStore-Create-Revision"] = entry.CreateRevision.ToString(CultureInfo.InvariantCulture);
        headers["KvStore-Version"] = entry.Version.ToString(CultureInfo.InvariantCulture);
        if (entry.Lease != 0) headers["KvStore-Lease"] = entry.Lease.ToString("x", CultureInfo.InvariantCulture);
        if (entry.TtlMs != 0) headers["KvStore-Ttl-Ms"] = entry.TtlMs.ToString(CultureInfo.InvariantCulture);
        await call.SendAsync("application/octet-stream", entry.Value.Memory).ConfigureAwait(false);
    }

    public static async Task PutAsync(HttpCall call)
    {
        var target = call.Target;
        var put = new PutRequest
        {
            Keyspace = target.Keyspace, Key = KeyOf(call), Fence = target.ReadFence(),
            Lease = RequestTarget.ParseLease(target.Text("lease"), "lease"),
            TtlMs = target.Number("ttlMs", min: 1) ?? 0, KeepTtl = target.Flag("keepTtl"),
            Value = UnsafeByteOperations.UnsafeWrap(await call.ReadBodyAsync().ConfigureAwait(false)),
        };
        if (IsConditional(call))
        {
            var operation = new TransactionPut
            {
                Key = put.Key, Value = put.Value, Lease = put.Lease, TtlMs = put.TtlMs, KeepTtl = put.KeepTtl,
            };
            SetTag(call, (await CommitAsync(call, new() { Put = operation }).ConfigureAwait(false)).Revision);
        }
        else
        {
            put.WriteId = await call.BeginWriteAsync().ConfigureAwait(false);
            var response =
                await call.CallAsync<PutRequest, PutResponse>(put).ConfigureAwait(false);
            call.NameLeaderOf(put.Key);
            SetTag(call, response.Revision);
        }
        call.SendNoContent();
    }

    public static async Task DeleteAsync(HttpCall call)
    {
        var response = await CommitAsync(call, new() { Delete = new() { Key = KeyOf(call) } }).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("deleted", response.Results[0].Delete.Deleted))
            .ConfigureAwait(false);
    }

    public static async Task PatchAsync(HttpCall call)
    {
        var body = RequestBody.WithoutByteOrderMark(await call.ReadBodyAsync().ConfigureAwait(false));
        var list = new WriteList(call, KeyOf(call));
        var put = new TransactionPut
        {
            Key = KeyOf(call), TtlMs = call.Target.Number("ttlMs", min: 1) ?? 0,
            Lease = RequestTarget.ParseLease(call.Target.Text("lease"), "lease"),
            Update = call.Exchange.Header("content-type")?.Split(';')[0].Trim().ToLowerInvariant() switch
            {
                "application/json-patch+json" => new() { JsonPatch = UnsafeByteOperations.UnsafeWrap(body) },
                "application/merge-patch+json" => new() { JsonMergePatch = UnsafeByteOperations.UnsafeWrap(body) },
                _ => JsonInput.Parse(body, new(call.Memory.Request),
                    json => list.TryRead(json) ? null : UpdateJson.Read(json)),
            },
        };
        if (put.Update is null)
        {
            if (IsConditional(call) || put.TtlMs != 0 || put.Lease != 0)
                throw ProblemException.Invalid("writes: cannot be combined with a condition, a TTL or a lease");
            await list.CommitAsync().ConfigureAwait(false);
            return;
        }

        var response = await CommitAsync(call, new() { Put = put }).ConfigureAwait(false);
        var result = response.Results[0].Put.Update;
        if (result.Changed) SetTag(call, response.Revision);
        await call.SendJsonAsync(json => new UpdateJson(call).WriteResult(json, put.Update, result))
            .ConfigureAwait(false);
    }

    private static ByteString KeyOf(HttpCall call) => UnsafeByteOperations.UnsafeWrap(call.Target.Key("{key}"));

    private static bool IsConditional(HttpCall call) =>
        call.Exchange.RequestHeaders is { IfMatch.Count: > 0 } or { IfNoneMatch.Count: > 0 };

    /// <summary>Runs a write under the request's conditions and fence.</summary>
    /// <exception cref="ProblemException">A condition does not hold.</exception>
    private static async Task<TransactionResponse> CommitAsync(HttpCall call, TransactionOperation write)
    {
        var (key, headers) = (KeyOf(call), call.Exchange.RequestHeaders);
        var request = new TransactionRequest
        {
            Fence = call.Target.ReadFence(), Success = { write },
            AcrossRanges = write.Put?.Update?.NumberedPut is not null,
        };
        if (EntityTags.Parse(headers.IfMatch) is { } wanted)
            request.Compares.Add(wanted.IsAny ? new Compare { Key = key, Exists = true }
                : new Compare { Key = key, ModRevision = await ChooseAsync(call, wanted).ConfigureAwait(false) });
        if (EntityTags.Parse(headers.IfNoneMatch) is { } unwanted)
            request.Compares.Add(unwanted.IsAny ? [new Compare { Key = key, Exists = false }]
                : unwanted.Revisions.Select(
                    tag => new Compare { Key = key, ModRevision = tag, Relation = CompareRelation.NotEqual }));
        if (IsConditional(call)) request.Failure.Add(ReadTag(call));
        request.WriteId = await call.BeginWriteAsync().ConfigureAwait(false);
        var response = await TransactionEndpoints.SendAsync(call, request).ConfigureAwait(false);
        call.NameLeaderOf(key);
        if (response.Succeeded) return response;
        if (response.Results[0].Get.Kvs is [var current]) SetTag(call, current.ModRevision);
        throw PreconditionFailed();
    }

    /// <summary>
    /// Returns the one revision of If-Match that the write requires, because a transaction cannot test for any of
    /// several. If the key has none of them, the result is a revision that no key has.
    /// </summary>
    private static async ValueTask<ulong> ChooseAsync(HttpCall call, EntityTags wanted)
    {
        if (wanted.Revisions is [var only]) return only;
        var read = await TransactionEndpoints.SendAsync(call, new() { Success = { ReadTag(call) } })
            .ConfigureAwait(false);
        return read.Results[0].Get.Kvs is [var current] && wanted.Matches(current.ModRevision)
            ? current.ModRevision : long.MaxValue;
    }

    private static TransactionOperation ReadTag(HttpCall call) =>
        new() { Get = new() { Key = KeyOf(call), KeysOnly = true } };

    private static void SetTag(HttpCall call, ulong revision) =>
        EntityTags.Send(call.Exchange.ResponseHeaders, revision);

    private static ProblemException PreconditionFailed() => new(
        new Problem(NodeErrorCode.FailedPrecondition,
            "the key does not satisfy If-Match or If-None-Match; nothing changed. Read the key again")
        {
            Status = StatusCodes.Status412PreconditionFailed,
        });
}
