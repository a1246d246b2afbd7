extern alias sdk;

using KvStore.Node;
using KvStore.Protocol.Queues;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Recipes;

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
        WorkerRequests.WaitAsync(call, KeysOf(call.Target.Name).Ready, client => TableOf(call, client, new()));

    public static async Task TakeAsync(HttpCall call)
    {
        var (retries, (locks, scope)) =
            await call.ReadJsonAsync(json => (ReadRetries(json), WorkerRequests.ReadTake(json))).ConfigureAwait(false);
        var job = await call.Listings.UseAsync(call.Target.Keyspace, KeysOf(call.Target.Name).Ready, shared =>
            JobDispatcher<KvWorkItem>.TakeAsync(TableOf(call, call.CreateWorkerClient(scope), retries, shared), locks,
                locks.Wait, call.Ended)).ConfigureAwait(false);
        await WorkerRequests.SendJobAsync(call, job, locks).ConfigureAwait(false);
    }

    /// <summary>Deletes the job and applies its effects, unless a condition of the request fails.</summary>
    public static async Task CompleteAsync(HttpCall call)
    {
        var parser = new TransactionJson(call);
        var (job, transaction) =
            await call.ReadJsonAsync(json => WorkerRequests.ReadCompletion(json, parser)).ConfigureAwait(false);
        var effects = await JobEffects.BeginAsync(parser, transaction).ConfigureAwait(false);
        var client = call.CreateClient();
        var table = TableOf(call, client, new());
        var ending = table.Completion(job.Id, job.Key.Memory);
        effects.Jobs.WithChosenIds.AdmitSuccessor(transaction, table.Keys, job, ending);
        var response = await EndAsync(call, client, job, ending, effects).ConfigureAwait(false);
        await call.SendJsonAsync(json => parser.WriteResults(json, transaction, response)).ConfigureAwait(false);
    }

    public static async Task FailAsync(HttpCall call)
    {
        var (job, reason, retries) = await call.ReadJsonAsync(
            json => (JobReceipt.Read(json), json.Text("reason") ?? "", ReadRetries(json))).ConfigureAwait(false);
        var client = call.CreateClient();
        var table = TableOf(call, client, retries);
        var stored = await ReadJobAsync(call, job).ConfigureAwait(false);
        var ending = table.Failure(job.Id, job.Key.Memory, stored.Value.Memory, job.Attempt, reason);
        await EndAsync(call, client, job, ending, await JobEffects.BeginEmptyAsync(call).ConfigureAwait(false))
            .ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>Returns a job that has reached no handler, and restores its attempt count.</summary>
    public static async Task ReleaseAsync(HttpCall call)
    {
        var job = await call.ReadJsonAsync(JobReceipt.Read).ConfigureAwait(false);
        var client = call.CreateClient();
        var table = TableOf(call, client, new());
        var stored = await ReadJobAsync(call, job).ConfigureAwait(false);
        // The first version shows that the cluster had no space to count the attempt, so only the lock is left.
        if (stored.Version == 1) await LeaseEndpoints.RevokeAsync(call, job.Lease).ConfigureAwait(false);
        else
            await EndAsync(call, client, job, table.PutBack(job.Id, job.Key.Memory, stored.Value.Memory, job.Attempt),
                await JobEffects.BeginEmptyAsync(call).ConfigureAwait(false)).ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>
    /// Returns an empty entry if the job is gone. The caller must still commit, because its request may be the
    /// repetition of one that has succeeded.
    /// </summary>
    private static async Task<KeyValue> ReadJobAsync(HttpCall call, JobReceipt job) =>
        (await call.CallAsync<GetRequest, GetResponse>(new() { Keyspace = call.Target.Keyspace, Key = job.Key })
            .ConfigureAwait(false)).Kv
        ?? new KeyValue();

    private static async Task<TransactionResponse> EndAsync(HttpCall call, KvClient client, JobReceipt job,
        JobEnding ending, JobEffects effects)
    {
        var response = await JobEndings.CommitAsync(call, client, job, ending, effects).ConfigureAwait(false);
        return response.Succeeded || response.Results is [{ Get.Count: > 0 }] ? response : throw Deleted(job);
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
