extern alias sdk;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Locks;
using sdk::KvStore.Client.Recipes;
using sdk::KvStore.Client.Transactions;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Serves the SDK's work queue. The node keeps nothing between requests: the worker renews the lease of its job, and
/// returns the job's receipt to finish it.
/// </summary>
internal static class QueueEndpoints
{
    private const ulong MillisecondsMax = 9_000_000_000_000;

    public static async Task CountAsync(HttpCall call)
    {
        var count = await new KvWorkQueue(call.CreateClient(), call.Target.Name).CountAsync(call.Ended)
            .ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", count)).ConfigureAwait(false);
    }

    public static async Task EnqueueAsync(HttpCall call)
    {
        // The due time is part of the job's key. It is absolute, so that a repeated request writes the same key.
        var due = TimeSpan.FromMilliseconds((long)(call.Target.Number("notBeforeMs", MillisecondsMax) ?? 0));
        var payload = await call.ReadBodyAsync().ConfigureAwait(false);
        var client = call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false));
        var queue = new KvWorkQueue(client, call.Target.Name, new KvWorkQueueOptions { Clock = new EpochClock() });
        var id = await queue.EnqueueDelayedAsync(payload, due, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteString("id", id)).ConfigureAwait(false);
    }

    public static async Task TakeAsync(HttpCall call)
    {
        var (retries, locks, scope) = await call.ReadJsonAsync(json => (ReadRetries(json),
            new KvLockOptions
            {
                Renewal = KvLockRenewal.None,
                TimeToLive = json.Milliseconds("ttlMs", MillisecondsMax, min: 1000) ?? new KvLockOptions().TimeToLive,
                Wait = json.Milliseconds("waitMs", LockEndpoints.WaitMillisecondsMax) ?? TimeSpan.Zero,
            },
            json.Flag("keyspaceLocks") == true ? KvLockScope.Keyspace : KvLockScope.Cluster)).ConfigureAwait(false);
        // While memory is full, waiting workers must not occupy the few places for unary calls.
        var table = TableOf(call, call.CreateClient(type: MethodType.ServerStreaming, lockScope: scope), retries);
        if (await JobDispatcher<KvWorkItem>.TakeAsync(table, locks, locks.Wait, call.Ended).ConfigureAwait(false)
            is not { } job)
        {
            call.SendNoContent();
            return;
        }
        var fence = new Fence { Lock = job.Fence.Lock, Token = job.Fence.Token };
        var receipt = new JobReceipt(job.Id, ByteString.CopyFrom(job.Key.Span), job.Attempt, fence, job.Lease.Value);
        await call.SendJsonAsync(json =>
        {
            json.WriteString("id", job.Id);
            json.WriteBytes("payload", job.Payload.Span);
            json.WriteNumber("attempt", job.Attempt);
            json.WriteLease(receipt.Lease);
            json.WriteMilliseconds("ttlMs", locks.TimeToLive);
            json.WriteObject("fence", () =>
            {
                json.WriteString("lock", fence.Lock);
                json.WriteInteger("token", fence.Token);
            });
            json.WriteString("receipt", receipt.ToText());
        }).ConfigureAwait(false);
    }

    /// <summary>Deletes the job and applies its effects, unless a condition of the request fails.</summary>
    public static async Task CompleteAsync(HttpCall call)
    {
        var parser = new TransactionJson(call.Target.Keyspace);
        var (job, effects) = await call.ReadJsonAsync(json => (JobReceipt.Read(json), new TransactionRequest
        {
            Compares = { parser.ReadConditions(json) }, Success = { json.Objects("then", parser.ReadOperation) },
        })).ConfigureAwait(false);
        var request = new TransactionRequest
        {
            Compares = { new Compare { Key = job.Key, Exists = true }, effects.Compares },
            Success = { effects.Success, new TransactionOperation { Delete = new() { Key = job.Key } } },
            Failure = { new TransactionOperation { Get = new() { Key = job.Key, CountOnly = true } } },
            AcrossRanges = true, Fence = job.Fence, WriteId = await call.BeginWriteAsync().ConfigureAwait(false),
        };
        var response = await TransactionEndpoints.SendAsync(call, request).ConfigureAwait(false);
        if (response.Succeeded) await ReleaseAsync(call, job).ConfigureAwait(false);
        else if (response.Results[0].Get.Count == 0) throw Deleted(job);
        await call.SendJsonAsync(json => TransactionJson.WriteResults(json, effects, response)).ConfigureAwait(false);
    }

    public static async Task FailAsync(HttpCall call)
    {
        var (job, reason, retries) = await call.ReadJsonAsync(
            json => (JobReceipt.Read(json), json.Text("reason") ?? "", ReadRetries(json))).ConfigureAwait(false);
        var client = call.CreateClient(await call.BeginWriteAsync().ConfigureAwait(false));
        var (table, key) = (TableOf(call, client, retries), new KvBytes(job.Key.Memory));
        // The client would store the payload with the idempotency key, so the job is read without the client.
        var read = await call.CallAsync<GetRequest, GetResponse>(
            "/kvstore.v1.Kv/Get", new() { Keyspace = call.Target.Keyspace, Key = job.Key }).ConfigureAwait(false);
        var payload = new KvBytes(read.Kv?.Value.Memory ?? default);
        // Commit even if the key is gone, because this may be the repetition of a request that has succeeded.
        var transaction = client.Transaction().When(KvCompare.Exists(key)).Then(
            [.. table.FailureWrites(job.Id, payload, job.Attempt, reason), KvOperation.Delete(key)]);
        var options = new KvWriteOptions { Fence = new KvFence(job.Fence.Lock, job.Fence.Token) };
        if (!(await table.CommitAsync(transaction, options, call.Ended).ConfigureAwait(false)).Succeeded)
            throw Deleted(job);
        await ReleaseAsync(call, job).ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>Releases the lock of a job whose attempt has been finished.</summary>
    private static async Task ReleaseAsync(HttpCall call, JobReceipt job)
    {
        try
        {
            await LeaseEndpoints.RevokeAsync(call, job.Lease).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // The request has taken effect, so it must not report a failure. The lease expires by itself.
        }
    }

    private static QueueTable TableOf(HttpCall call, KvClient client, KvWorkQueueOptions retries) =>
        new(client, RecipeNames.Part(call.Target.Name, "queue name"), retries.Checked());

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

    /// <summary>A clock that stays at the Unix epoch, so that a delay is a Unix time.</summary>
    private sealed class EpochClock : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => DateTimeOffset.UnixEpoch;
    }
}
