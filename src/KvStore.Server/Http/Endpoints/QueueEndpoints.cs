extern alias sdk;

using KvStore.Node;
using KvStore.Protocol.Queues;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using KvStore.Server.Requests;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Recipes;
using sdk::KvStore.Client.Transactions;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Serves the SDK's work queue. Any node can serve each request: the worker renews the lease of its job, and
/// returns the job's receipt to finish it.
/// </summary>
internal static class QueueEndpoints
{
    public const ulong MillisecondsMax = 9_000_000_000_000;

    public static QueueKeys KeysOf(string name) => new(RecipeNames.Part(name, "queue name"));

    /// <summary>Returns the Unix millisecond at which a job with a chosen id is due.</summary>
    public static long DueOrNow(ulong? notBeforeMs) =>
        notBeforeMs is > 0 and var due ? (long)due : Ambient.Time.GetUtcNow().ToUnixTimeMilliseconds();

    public static async Task CountAsync(HttpCall call)
    {
        var count = await new KvWorkQueue(call.CreateClient(), call.Target.Name).CountAsync(call.Ended)
            .ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", count)).ConfigureAwait(false);
    }

    public static async Task DescribeAsync(HttpCall call)
    {
        var status = await new QueueCounter(new ClientQueueStore(call.CreateClient()), KeysOf(call.Target.Name))
            .CountAsync(Ambient.Time.GetUtcNow(), call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteNumber("ready", status?.Ready ?? 0);
            json.WriteNumber("delayed", status?.Delayed ?? 0);
            json.WriteNumber("deadLetters", status?.DeadLetters ?? 0);
        }).ConfigureAwait(false);
    }

    public static async Task EnqueueAsync(HttpCall call)
    {
        // The due time is part of the job's key. It is absolute, so that a repeated request writes the same key.
        var due = (long)(call.Target.Number("notBeforeMs", MillisecondsMax) ?? 0);
        var payload = await call.ReadBodyAsync().ConfigureAwait(false);
        var table = TableOf(call, call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false)), new());
        var id = await table.EnqueueAsync(table.Keys.NewJobPrefix(due), payload, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteString("id", id)).ConfigureAwait(false);
    }

    public static async Task TryEnqueueAsync(HttpCall call)
    {
        var due = DueOrNow(call.Target.Number("notBeforeMs", MillisecondsMax));
        var payload = await call.ReadBodyAsync().ConfigureAwait(false);
        var table = TableOf(call, call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false)), new());
        var isAdded =
            await table.TryEnqueueAsync(call.Target.Text("{id}")!, payload, due, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteBoolean("added", isAdded)).ConfigureAwait(false);
    }

    public static async Task CancelAsync(HttpCall call)
    {
        var table = TableOf(call, call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false)), new());
        var isCancelled = await table.CancelAsync(call.Target.Text("{id}")!, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", isCancelled ? 1 : 0)).ConfigureAwait(false);
    }

    public static Task WaitAsync(HttpCall call) =>
        WorkerRequests.WaitAsync(call, client => TableOf(call, client, new()));

    public static async Task TakeAsync(HttpCall call)
    {
        var (retries, (locks, scope)) =
            await call.ReadJsonAsync(json => (ReadRetries(json), WorkerRequests.ReadTake(json))).ConfigureAwait(false);
        var job = await call.Listings.UseAsync(call.Target.Keyspace, call.Target.Name, shared =>
            JobDispatcher<KvWorkItem>.TakeAsync(TableOf(call, call.CreateWorkerClient(scope), retries, shared), locks,
                locks.Wait, call.Ended)).ConfigureAwait(false);
        await WorkerRequests.SendJobAsync(call, job, locks).ConfigureAwait(false);
    }

    /// <summary>Deletes the job and applies its effects, unless a condition of the request fails.</summary>
    public static async Task CompleteAsync(HttpCall call)
    {
        var parser = new TransactionJson(call);
        var (job, effects) =
            await call.ReadJsonAsync(json => WorkerRequests.ReadCompletion(json, parser)).ConfigureAwait(false);
        var write = await parser.BeginWriteAsync().ConfigureAwait(false);
        var removal = QueueTable.RemovalWrites(KeysOf(call.Target.Name), job.Id).Select(each => each.Message);
        var response = await EndAttemptAsync(call, job, effects.Compares, effects.Success.Concat(removal), write)
            .ConfigureAwait(false);
        await call.SendJsonAsync(json => parser.WriteResults(json, effects, response)).ConfigureAwait(false);
    }

    public static async Task FailAsync(HttpCall call)
    {
        var (job, reason, retries) = await call.ReadJsonAsync(
            json => (JobReceipt.Read(json), json.Text("reason") ?? "", ReadRetries(json))).ConfigureAwait(false);
        var client = call.CreateClient();
        var table = TableOf(call, client, retries);
        var stored = await ReadJobAsync(call, job).ConfigureAwait(false);
        try
        {
            await ReplaceJobAsync(call, job, table.FailureWrites(job.Id, stored.Value.Memory, job.Attempt, reason))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (job.Attempt < retries.MaxAttempts
            && Errors.Of(e) is { Code: NodeErrorCode.QuotaExceeded })
        {
            await RetryDelayLock.QueueAsync(client, new KvFence(job.Fence.Lock, job.Fence.Token),
                retries.DelayAfter(job.Attempt), call.Ended).ConfigureAwait(false);
            call.HasEffect = true;
            await LeaseEndpoints.RevokeAsync(call, job.Lease).ConfigureAwait(false);
        }
        call.SendNoContent();
    }

    /// <summary>Returns a job that has reached no handler, and restores its attempt count.</summary>
    public static async Task ReleaseAsync(HttpCall call)
    {
        var job = await call.ReadJsonAsync(JobReceipt.Read).ConfigureAwait(false);
        var keys = KeysOf(call.Target.Name);
        var key = keys.OverdueJob(job.Id, job.Attempt - 1, job.Key.ToStringUtf8());
        var stored = await ReadJobAsync(call, job).ConfigureAwait(false);
        try
        {
            // The first version shows that the cluster had no space to count the attempt, so only the lock is left.
            await (stored.Version == 1 ? LeaseEndpoints.RevokeAsync(call, job.Lease)
                : ReplaceJobAsync(call, job, QueueTable.WaitingWrites(keys, job.Id, key, stored.Value.Memory)))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.Of(e) is { Code: NodeErrorCode.QuotaExceeded })
        {
            // The new key is longer than that of a ready job. The attempt stays counted, but the job must be unlocked.
            await LeaseEndpoints.RevokeAsync(call, job.Lease).ConfigureAwait(false);
        }
        call.SendNoContent();
    }

    /// <summary>Releases the lock of an attempt whose end has been stored.</summary>
    public static async Task UnlockAsync(HttpCall call, JobReceipt job)
    {
        try
        {
            await LeaseEndpoints.RevokeAsync(call, job.Lease).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.IsCallError(e))
        {
            // The request has taken effect, so it must not report a failure. The lease expires by itself.
        }
    }

    /// <summary>
    /// Returns an empty entry if the job is gone. The caller must still commit, because its request may be the
    /// repetition of one that has succeeded.
    /// </summary>
    private static async Task<KeyValue> ReadJobAsync(HttpCall call, JobReceipt job) =>
        (await call.CallAsync<GetRequest, GetResponse>(new() { Keyspace = call.Target.Keyspace, Key = job.Key })
            .ConfigureAwait(false)).Kv
        ?? new KeyValue();

    private static async Task ReplaceJobAsync(HttpCall call, JobReceipt job, KvOperation[] writes) =>
        await EndAttemptAsync(call, job, [], writes.Select(write => write.Message),
            await call.BeginWriteAsync().ConfigureAwait(false)).ConfigureAwait(false);

    /// <summary>Deletes the job's key with the writes and releases its lock, unless a condition fails.</summary>
    private static async Task<TransactionResponse> EndAttemptAsync(HttpCall call, JobReceipt job,
        IEnumerable<Compare> conditions, IEnumerable<TransactionOperation> writes, WriteId? write)
    {
        var response = await TransactionEndpoints.SendAsync(call, new TransactionRequest
        {
            Compares = { conditions, new Compare { Key = job.Key, Exists = true } },
            Success = { writes, new TransactionOperation { Delete = new() { Key = job.Key } } },
            Failure = { new TransactionOperation { Get = new() { Key = job.Key, CountOnly = true } } },
            AcrossRanges = true, Fence = job.Fence, WriteId = write,
        }).ConfigureAwait(false);
        if (!response.Succeeded) return response.Results is [{ Get.Count: > 0 }] ? response : throw Deleted(job);
        await UnlockAsync(call, job).ConfigureAwait(false);
        return response;
    }

    private static QueueTable TableOf(HttpCall call, KvClient client, KvWorkQueueOptions retries,
        SharedListing? shared = null) =>
        new(client, RecipeNames.Part(call.Target.Name, "queue name"), retries.Checked()) { Shared = shared };

    private static KvWorkQueueOptions ReadRetries(JsonInput json)
    {
        var defaults = new KvWorkQueueOptions();
        return new()
        {
            MaxAttempts = (int?)json.Number("maxAttempts", int.MaxValue, min: 1) ?? defaults.MaxAttempts,
            RetryDelay = json.Milliseconds("retryDelayMs", MillisecondsMax) ?? defaults.RetryDelay,
            MaxRetryDelay = json.Milliseconds("maxRetryDelayMs", MillisecondsMax) ?? defaults.MaxRetryDelay,
        };
    }

    private static ProblemException Deleted(JobReceipt job) =>
        new(new Problem(NodeErrorCode.NotFound, $"job {job.Id} is no longer in the queue; nothing changed"));
}
