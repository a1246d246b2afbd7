extern alias sdk;
using Google.Protobuf;
using KvStore.Protocol.Queues;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// The jobs that a transaction enqueues. As in the SDK, their ids are allocated before the transaction, because it may
/// write each queue's counter only once, and concurrent transactions would wait for that key. The transaction requires
/// the keys of these ids to be missing, and is sent again with other ids if one of them exists.
/// </summary>
internal sealed class NewJobs(HttpCall call)
{
    private readonly Dictionary<string, List<NumberedJob>> _jobsByCounter = [];
    private readonly Dictionary<object, string> _ids = new(ReferenceEqualityComparer.Instance);
    private int _collisions;

    private readonly record struct NumberedJob(string Prefix, TransactionPut Put);

    public ChosenIdJobs WithChosenIds { get; } = new();

    /// <summary>
    /// Reads an operation. Unless the caller has chosen the id, it has no key until <see cref="AllocateIdsAsync"/>.
    /// </summary>
    public TransactionOperation Read(JsonInput json)
    {
        var keys = QueueEndpoints.KeysOf(json.Text("queue") ?? throw json.Missing("queue"));
        var due = json.Number("notBeforeMs", QueueEndpoints.MillisecondsMax);
        var payload = json.Bytes("payload") ?? throw json.Missing("payload");
        var isOptional = json.Flag("ifAbsent") ?? false;
        _jobsByCounter.TryAdd(keys.Sequence, []);
        if (json.Text("id") is { } id)
        {
            json.Memory.Add(24 * (ParsingMemory.ObjectBytes + keys.Waiting.Length + id.Length));
            var add = WithChosenIds.Add(keys, QueueTable.ChosenId(id), payload, QueueEndpoints.DueOrNow(due),
                isOptional);
            _ids[add] = id;
            return add;
        }
        var job = new NumberedJob(keys.NewJobPrefix((long)(due ?? 0)), new TransactionPut { Value = payload });
        json.Memory.Add(8 * (ParsingMemory.ObjectBytes + job.Prefix.Length));
        _jobsByCounter[keys.Sequence].Add(job);
        return new() { Put = job.Put };
    }

    /// <summary>Returns the id of the job that an operation adds, or null for any other operation.</summary>
    public string? IdOf(TransactionOperation operation) => _ids.GetValueOrDefault((object?)operation.Put ?? operation);

    /// <summary>Allocates the ids in one write, if there are any jobs. A repeated request gets the same ids.</summary>
    public async ValueTask AllocateIdsAsync(WriteIds writes)
    {
        if (_jobsByCounter.Count == 0) return;
        var request = new TransactionRequest { AcrossRanges = true, WriteId = writes.Next() };
        foreach (var (counter, jobs) in _jobsByCounter)
        {
            // Jobs with chosen ids need no numbers, but their queue exists only once its counter does.
            var count = Math.Max(jobs.Count, 1) + QueueKeys.IdsToSkip(_collisions);
            var add = new AtomicUpdate { Increment = new() { Delta = count } };
            request.Success.Add(
                new TransactionOperation { Put = new() { Key = ByteString.CopyFromUtf8(counter), Update = add } });
        }
        var response = await TransactionEndpoints.SendAsync(call, request).ConfigureAwait(false);
        foreach (var (jobs, result) in _jobsByCounter.Values.Zip(response.Results))
        {
            var number = result.Put.Update.Number - jobs.Count;
            foreach (var (prefix, put) in jobs)
            {
                _ids[put] = RecipeNames.DecimalKey(++number);
                put.Key = ByteString.CopyFromUtf8(prefix + _ids[put]);
            }
        }
    }

    /// <summary>Commits a transaction that contains the jobs, after their ids have been allocated.</summary>
    public async Task<TransactionResponse> CommitAsync(TransactionRequest request, WriteIds writes)
    {
        while (true)
        {
            request.WriteId = writes.Next();
            if (RequireFreeKeys() is not { Count: > 0 } free) return await SendAsync(request).ConfigureAwait(false);
            var response = await SendAsync(Guarded(request, free)).ConfigureAwait(false);
            if (HasRun(response)) return response;
            _collisions++;
            await AllocateIdsAsync(writes).ConfigureAwait(false);
        }
    }

    private async Task<TransactionResponse> SendAsync(TransactionRequest request)
    {
        try
        {
            return await TransactionEndpoints.SendAsync(call, request).ConfigureAwait(false);
        }
        catch (Exception e) when (WithChosenIds.Explain(Errors.Of(e)) is { } error)
        {
            throw new ProblemException(new Problem(error));
        }
    }

    /// <summary>Returns a transaction that runs neither branch of the request unless all conditions hold.</summary>
    private static TransactionRequest Guarded(TransactionRequest request, List<Compare> conditions) => new()
    {
        Compares = { request.Compares, conditions },
        Success = { request.Success },
        Failure =
        {
            new TransactionOperation
            {
                Transaction = new() { Compares = { conditions }, Success = { request.Failure } },
            },
        },
        AcrossRanges = request.AcrossRanges, Fence = request.Fence, WriteId = request.WriteId,
    };

    /// <summary>
    /// Returns whether <see cref="Guarded"/> has run a branch of its request, and then changes the response into that
    /// of the request. A stored response of an earlier release already has that form.
    /// </summary>
    private static bool HasRun(TransactionResponse response)
    {
        if (response is not { Succeeded: false, Results: [{ Transaction: { } guard }] }) return true;
        response.Results.Clear();
        response.Results.Add(guard.Results);
        return guard.Succeeded;
    }

    /// <summary>The ids of one queue are consecutive, so one condition covers all jobs with the same prefix.</summary>
    private List<Compare> RequireFreeKeys() => _jobsByCounter.Count == 0 ? [] :
    [
        .. _jobsByCounter.Values.SelectMany(jobs => jobs).GroupBy(job => job.Prefix, job => job.Put.Key).Select(keys =>
            new Compare { Key = keys.First(), End = ByteString.CopyFrom([.. keys.Last().Span, 0]), Exists = false }),
    ];
}
