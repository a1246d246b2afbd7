extern alias sdk;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Recipes;
using sdk::KvStore.Client.Transactions;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Serves the workers of the SDK's scheduler, with the same requests as those of a queue.</summary>
internal static class JobRunEndpoints
{
    public static Task WaitAsync(HttpCall call) =>
        WorkerRequests.WaitAsync(call, TableOf(call).IndexPrefix, client => SourceOf(call, client));

    public static async Task TakeAsync(HttpCall call)
    {
        var (locks, scope) = await call.ReadJsonAsync(WorkerRequests.ReadTake).ConfigureAwait(false);
        var run = await call.Listings.UseAsync(call.Target.Keyspace, TableOf(call).IndexPrefix, shared =>
            JobDispatcher<KvJobRun>.TakeAsync(SourceOf(call, call.CreateWorkerClient(scope), shared), locks, locks.Wait,
                call.Ended)).ConfigureAwait(false);
        await WorkerRequests.SendJobAsync(call, run, locks,
            json => json.WriteNumber("scheduledForMs", run!.ScheduledFor.ToUnixTimeMilliseconds()))
            .ConfigureAwait(false);
    }

    /// <summary>Completes the occurrence and applies its effects, unless a condition of the request fails.</summary>
    public static async Task CompleteAsync(HttpCall call)
    {
        var parser = new TransactionJson(call);
        var (run, transaction) =
            await call.ReadJsonAsync(json => WorkerRequests.ReadCompletion(json, parser)).ConfigureAwait(false);
        var effects = await JobEffects.BeginAsync(parser, transaction).ConfigureAwait(false);
        var response = await EndAsync(call, run, effects, TableOf(call).Completion).ConfigureAwait(false);
        await call.SendJsonAsync(json => parser.WriteResults(json, transaction, response)).ConfigureAwait(false);
    }

    public static async Task FailAsync(HttpCall call)
    {
        var (run, reason) =
            await call.ReadJsonAsync(json => (JobReceipt.Read(json), json.Text("reason") ?? "")).ConfigureAwait(false);
        await EndAsync(call, run, await JobEffects.BeginEmptyAsync(call).ConfigureAwait(false),
            held => TableOf(call).Failure(held, reason, Ambient.Time.GetUtcNow())).ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>Returns an occurrence that has reached no handler, and restores its attempt count.</summary>
    public static async Task ReleaseAsync(HttpCall call)
    {
        var run = await call.ReadJsonAsync(JobReceipt.Read).ConfigureAwait(false);
        await EndAsync(call, run, await JobEffects.BeginEmptyAsync(call).ConfigureAwait(false), TableOf(call).PutBack)
            .ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>
    /// Stores the job's next state with the effects and releases its lock, unless a condition of the effects fails. The
    /// reads have write ids too, so that a repeated request makes the same calls and finds their results.
    /// </summary>
    private static async Task<TransactionResponse> EndAsync(HttpCall call, JobReceipt run, JobEffects effects,
        Func<HeldRun, JobEnding> decide)
    {
        var (client, key) = (call.CreateClient(), TableOf(call).KeyOf(run.Id));
        while (true)
        {
            var read = await TransactionEndpoints.SendAsync(call, new()
            {
                Success = { KvOperation.Get(key).Message }, AcrossRanges = true, WriteId = effects.Writes.Next(),
            }).ConfigureAwait(false);
            var stored = read.Results[0].Get.Kvs.FirstOrDefault();
            var held = JobTable.FindRun(run.Id, stored is null ? null : KvEntry.From(stored), run.Fence.Token);
            // A worker that has lost the job commits nothing. Its transaction only checks the fence.
            var ending = held is not null ? decide(held)
                : new(key, KvCompare.ModRevision(key).EqualTo(long.MaxValue), new(), JobReleaseReason.Kept);
            var response = await JobEndings.CommitAsync(call, client, run, ending, effects).ConfigureAwait(false);
            if (held is null)
                throw new ProblemException(new Problem(NodeErrorCode.NotFound,
                    $"the job '{run.Id}' was deleted or moved, or this run has ended; nothing changed"));
            // Start again if the job was paused or redefined between the two calls.
            if (response.Succeeded || response.Results[0].Get.Kvs.FirstOrDefault()?.ModRevision == stored!.ModRevision)
                return response;
        }
    }

    private static JobTable TableOf(HttpCall call) => new(RecipeNames.Part(call.Target.Name, "scheduler name"));

    private static SchedulerSource SourceOf(HttpCall call, KvClient client, SharedListing? shared = null) =>
        new(client, TableOf(call), Ambient.Time) { Shared = shared };
}
