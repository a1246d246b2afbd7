extern alias sdk;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Endpoints;
using KvStore.Shared.Updates;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Watching;
using sdk::KvStore.Client.Transactions;

namespace KvStore.Server.Http.Json;

/// <summary>Converts transactions from JSON, and their results to JSON.</summary>
internal sealed class TransactionJson(HttpCall call)
{
    /// <summary>The most memory that one character of a read token takes when it has become conditions.</summary>
    private const int BytesPerTokenCharacter = 64;

    private readonly NewJobs _jobs = new(call);
    private readonly UpdateJson _updates = new(call);

    /// <summary>Whether any operation that has been read is a write.</summary>
    public bool HasWrites { get; private set; }

    public NewJobs Jobs => _jobs;

    public TransactionRequest Read(JsonInput json) => new()
    {
        Compares = { ReadConditions(json) },
        Success = { json.Objects("then", ReadOperation) },
        Failure = { json.Objects("else", ReadOperation) },
    };

    /// <summary>
    /// A read token can become several conditions. The further ones come last, so that an index in a message is that of
    /// the request.
    /// </summary>
    public List<Compare> ReadConditions(JsonInput json)
    {
        var conditions = json.Objects("if", ReadCondition);
        return [.. conditions.SelectMany(parts => parts.Take(1)), .. conditions.SelectMany(parts => parts.Skip(1))];
    }

    public TransactionOperation ReadOperation(JsonInput json)
    {
        // The first member that is present ends the search, so any other member is refused as unknown.
        if (json.Object("get", ReadGet) is { } get) return new() { Get = get };
        if (json.Object("transaction", Read) is { } nested) return new() { Transaction = nested };
        HasWrites = true;
        if (json.Object("put", ReadPut) is { } put) return new() { Put = put };
        if (json.Object("delete", ReadDelete) is { } delete) return new() { Delete = delete };
        if (json.Object("update", ReadUpdate) is { } update) return new() { Put = update };
        if (json.Object("setTtl", ReadSetTtl) is { } ttl) return new() { Put = ttl };
        if (json.Object("enqueue", _jobs.Read) is { } job) return job;
        throw json.Invalid("expected one of the members get, put, delete, update, setTtl, enqueue and transaction");
    }

    /// <summary>Completes the operations that have been read, and returns the ids of the remaining writes.</summary>
    public async ValueTask<WriteIds> BeginWriteAsync(TransactionRequest request)
    {
        _jobs.WithChosenIds.RefuseRepeatedIds(request);
        var writes = new WriteIds(await call.BeginWriteAsync().ConfigureAwait(false));
        await _jobs.AllocateIdsAsync(writes).ConfigureAwait(false);
        return writes;
    }

    /// <summary>Writes one result for each operation that ran. The request shows which gets omit values.</summary>
    public void WriteResults(Utf8JsonWriter json, TransactionRequest request, TransactionResponse response)
    {
        json.WriteBoolean("succeeded", response.Succeeded);
        if (response.NonInteger is { } cause)
            json.WriteString("warning", ValueFlaws.DescribeCondition(cause.Compare, (ValueFlaw)cause.Flaw));
        var operations = response.Succeeded ? request.Success : request.Failure;
        json.WriteObjects("results", operations.Zip(response.Results), pair =>
        {
            var (operation, result) = pair;
            if (_jobs.IdOf(operation) is { } id)
            {
                if (result.Transaction is not { Succeeded: false }) json.WriteString("id", id);
            }
            else if (result.Transaction is { } nested) WriteResults(json, operation.Transaction, nested);
            else if (result.Delete is { } delete) json.WriteNumber("deleted", delete.Deleted);
            else if (result.Put?.Update is { } update) _updates.WriteResult(json, operation.Put.Update, update);
            else if (result.Get is { } get)
            {
                var content = operation.Get.KeysOnly ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues;
                json.WriteObjects("items", get.Kvs, entry => json.WriteEntry(KvEntry.From(entry), content));
                json.WriteNumber("count", get.Count);
                json.WriteBoolean("more", get.More);
            }
        });
    }

    /// <summary>Reads a key, a prefix or an interval. The end is null for a single key.</summary>
    private static (ByteString Key, ByteString? End) ReadKeys(JsonInput json)
    {
        if (json.Bytes("key") is { } key) return (key, null);
        if (json.Bytes("prefix") is { } prefix)
            return (prefix, ByteString.CopyFrom(KvRange.Prefix(prefix.Memory).End.Span));
        var (start, end) = (json.Bytes("start"), json.Bytes("end"));
        return (start ?? end) is null ? throw json.Invalid("expected one of the members key, prefix, start and end")
            : (start ?? ByteString.Empty, end ?? ByteString.Empty);
    }

    private IEnumerable<Compare> ReadCondition(JsonInput json)
    {
        if (json.Text("unchanged") is { } token)
        {
            json.Memory.Add((long)BytesPerTokenCharacter * token.Length);
            if (IndexReadToken.Parse(call.Target.Keyspace, token) is { } query) return query;
            return WatchPositions.Parse(token) is { } read && read.Keyspace == call.Target.Keyspace
                ? read.Entries.Select(part => KvCompare.UnchangedSince(part.Interval, part.Revision).Condition)
                : throw json.Invalid("unchanged: expected the readToken of a list or a query in this keyspace");
        }
        var (key, end) = ReadKeys(json);
        var compare = new Compare
        {
            Key = key,
            Relation = json.Choice("op") switch
            {
                null or "eq" => CompareRelation.Equal,
                "ne" => CompareRelation.NotEqual,
                "lt" => CompareRelation.Less,
                "le" => CompareRelation.LessOrEqual,
                "gt" => CompareRelation.Greater,
                "ge" => CompareRelation.GreaterOrEqual,
                _ => throw json.Invalid("op: expected eq, ne, lt, le, gt or ge"),
            },
        };
        if (end is not null) compare.End = end;
        if (json.Bytes("value") is { } value) compare.Value = value;
        else if (json.Integer("integer") is { } integer) compare.Integer = integer;
        else if (json.Number("modRevision") is { } modified) compare.ModRevision = modified;
        else if (json.Number("createRevision") is { } created) compare.CreateRevision = created;
        else if (json.Number("version") is { } version) compare.Version = version;
        else if (json.Lease("lease") is { } lease) compare.Lease = lease;
        else compare.Exists = json.Flag("exists") ?? throw json.Invalid(
            "expected one of the members value, integer, modRevision, createRevision, version, lease and exists");
        return [compare];
    }

    private static TransactionGet ReadGet(JsonInput json)
    {
        var (key, end) = ReadKeys(json);
        var get = new TransactionGet
        {
            Key = key, Limit = (uint)(json.Number("limit", int.MaxValue) ?? 0),
            KeysOnly = json.Flag("keysOnly") ?? false, CountOnly = json.Flag("countOnly") ?? false,
            Descending = json.Flag("reverse") ?? false,
        };
        if (end is not null) get.End = end;
        return get;
    }

    public static TransactionPut ReadPut(JsonInput json) =>
        ReadPut(json, json.Bytes("key") ?? throw json.Missing("key"));

    public static TransactionPut ReadPut(JsonInput json, ByteString key) => new()
    {
        Key = key, Value = json.Bytes("value") ?? throw json.Missing("value"),
        Lease = json.Lease("lease") ?? 0, TtlMs = json.Number("ttlMs", min: 1) ?? 0,
        KeepTtl = json.Flag("keepTtl") ?? false,
    };

    private static TransactionPut ReadUpdate(JsonInput json) =>
        ReadUpdate(json, json.Bytes("key") ?? throw json.Missing("key"));

    public static TransactionPut ReadUpdate(JsonInput json, ByteString key) => new()
    {
        Key = key, Update = UpdateJson.Read(json),
        Lease = json.Lease("lease") ?? 0, TtlMs = json.Number("ttlMs", min: 1) ?? 0,
    };

    private static TransactionPut ReadSetTtl(JsonInput json)
    {
        var (key, ttl) = (json.Bytes("key") ?? throw json.Missing("key"), json.Number("ttlMs", min: 1));
        return new() { Key = key, KeepValue = true, KeepLease = ttl is null, TtlMs = ttl ?? 0 };
    }

    public static TransactionDelete ReadDelete(JsonInput json)
    {
        // No key is smaller than a zero byte.
        if (json.Flag("all") == true) return new() { Key = ByteString.CopyFrom(0), End = ByteString.Empty };

        var (key, end) = ReadKeys(json);
        if (key.IsEmpty && end is { IsEmpty: true })
            throw json.Invalid("the prefix or both bounds are empty, as if a variable were not set. To delete all "
                + "keys, send \"all\": true (see the upgrade steps of 0.10.0)");
        return end is null ? new() { Key = key } : new() { Key = key, End = end };
    }
}
