extern alias sdk;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using KvStore.Server.Memory;
using sdk::KvStore.Client.Internal.Recipes;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// The jobs that a transaction enqueues. As in the SDK, their ids are allocated before the transaction, because it may
/// write each queue's counter only once, and concurrent transactions would wait for that key.
/// </summary>
internal sealed class NewJobs
{
    private readonly Dictionary<string, List<TransactionPut>> _putsByCounter = [];
    private readonly Dictionary<TransactionPut, string> _ids = new(ReferenceEqualityComparer.Instance);

    /// <summary>Reads an operation. Its key lacks the job's id until <see cref="AllocateIdsAsync"/> adds it.</summary>
    public TransactionPut Read(JsonInput json)
    {
        var keys = QueueEndpoints.KeysOf(json.Text("queue") ?? throw json.Missing("queue"));
        var put = new TransactionPut
        {
            Key = ByteString.CopyFromUtf8(
                keys.NewJobPrefix((long)(json.Number("notBeforeMs", QueueEndpoints.MillisecondsMax) ?? 0))),
            Value = json.Bytes("payload") ?? throw json.Missing("payload"),
        };
        json.Memory.Add(4 * (ParsingMemory.ObjectBytes + put.Key.Length));
        _putsByCounter.TryAdd(keys.Sequence, []);
        _putsByCounter[keys.Sequence].Add(put);
        return put;
    }

    /// <summary>Returns the id of the job that a put adds, or null for any other put.</summary>
    public string? IdOf(TransactionPut put) => _ids.GetValueOrDefault(put);

    /// <summary>Allocates the ids in one write, if there are any jobs. A repeated request gets the same ids.</summary>
    /// <returns>The id of the request's next write.</returns>
    public async ValueTask<WriteId?> AllocateIdsAsync(HttpCall call, WriteId? write)
    {
        if (_putsByCounter.Count == 0) return write;
        var request = new TransactionRequest { AcrossRanges = true, WriteId = write };
        foreach (var (counter, puts) in _putsByCounter)
        {
            var add = new AtomicUpdate { Increment = new() { Delta = puts.Count } };
            request.Success.Add(
                new TransactionOperation { Put = new() { Key = ByteString.CopyFromUtf8(counter), Update = add } });
        }
        var response = await TransactionEndpoints.SendAsync(call, request).ConfigureAwait(false);
        foreach (var (puts, result) in _putsByCounter.Values.Zip(response.Results))
        {
            var number = result.Put.Update.Number - puts.Count;
            foreach (var put in puts)
            {
                _ids[put] = RecipeNames.DecimalKey(++number);
                put.Key = ByteString.CopyFromUtf8(put.Key.ToStringUtf8() + _ids[put]);
            }
        }
        return write is null ? null : new WriteId(write) { Sequence = write.Sequence + 1 };
    }
}
