extern alias sdk;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Locks;

namespace KvStore.Server.Http.Endpoints;

/// <summary>The parts of a worker's requests that queues and schedulers have in common.</summary>
internal static class WorkerRequests
{
    public static (KvLockOptions Locks, KvLockScope Scope) ReadTake(JsonInput json) => (
        new KvLockOptions
        {
            Renewal = KvLockRenewal.None,
            TimeToLive = json.Milliseconds("ttlMs", QueueEndpoints.MillisecondsMax, min: 1000)
                ?? new KvLockOptions().TimeToLive,
            Wait = json.Milliseconds("waitMs", LockEndpoints.WaitMillisecondsMax) ?? TimeSpan.Zero,
        },
        json.Flag("keyspaceLocks") == true ? KvLockScope.Keyspace : KvLockScope.Cluster);

    /// <summary>Reads the receipt of a completion, and its conditions and effects.</summary>
    public static (JobReceipt Job, TransactionRequest Effects) ReadCompletion(JsonInput json, TransactionJson parser) =>
        (JobReceipt.Read(json), new TransactionRequest
        {
            Compares = { parser.ReadConditions(json) }, Success = { json.Objects("then", parser.ReadOperation) },
        });

    /// <param name="prefix">The prefix by which <see cref="SharedListings"/> knows the queue or the scheduler.</param>
    public static async Task WaitAsync<TJob>(HttpCall call, string prefix, Func<KvClient, IJobSource<TJob>> open)
        where TJob : class
    {
        var wait = TimeSpan.FromMilliseconds(call.Target.Number("waitMs", LockEndpoints.WaitMillisecondsMax) ?? 0);
        var client = call.CreateClient();
        var availability = new JobAvailability<TJob>(client, open(client))
        {
            Unreadable = call.Listings.UnreadableOf(call.Target.Keyspace, prefix),
        };
        var isAvailable = await availability.WaitAsync(wait, call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteBoolean("available", isAvailable)).ConfigureAwait(false);
    }

    /// <summary>Sends the job that a request has taken, or no content if there is none.</summary>
    public static Task SendJobAsync(HttpCall call, IJobAttempt? job, KvLockOptions locks,
        Action<Utf8JsonWriter>? members = null)
    {
        if (job is null)
        {
            call.SendNoContent();
            return Task.CompletedTask;
        }
        var fence = job.Lock.ShareFence();
        var receipt = new JobReceipt(job.Name, ByteString.CopyFrom(job.Key.Span), job.Number,
            new Fence { Lock = fence.Lock, Token = fence.Token }, job.Lock.Lease.Value);
        return call.SendJsonAsync(json =>
        {
            json.WriteString("id", job.Name);
            json.WriteBytes("payload", job.Payload.Span);
            json.WriteNumber("attempt", job.Number);
            members?.Invoke(json);
            json.WriteLease(receipt.Lease);
            json.WriteMilliseconds("ttlMs", locks.TimeToLive);
            json.WriteObject("fence", () =>
            {
                json.WriteString("lock", fence.Lock);
                json.WriteInteger("token", fence.Token);
            });
            json.WriteString("receipt", receipt.ToText());
        });
    }
}
