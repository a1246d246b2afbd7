extern alias sdk;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Recipes;
using sdk::KvStore.Client.Internal.Recipes.Jobs;
using sdk::KvStore.Client.Recipes;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Serves the workers of the SDK's scheduler, with the same requests as those of a queue.</summary>
internal static class JobRunEndpoints
{
    public static Task WaitAsync(HttpCall call) => WorkerRequests.WaitAsync(call, client => SourceOf(call, client));

    public static async Task TakeAsync(HttpCall call)
    {
        var (locks, scope) = await call.ReadJsonAsync(WorkerRequests.ReadTake).ConfigureAwait(false);
        var run = await JobDispatcher<KvJobRun>
            .TakeAsync(SourceOf(call, call.CreateWorkerClient(scope)), locks, locks.Wait, call.Ended)
            .ConfigureAwait(false);
        await WorkerRequests.SendJobAsync(call, run, locks,
            json => json.WriteNumber("scheduledForMs", run!.ScheduledFor.ToUnixTimeMilliseconds()))
            .ConfigureAwait(false);
    }

    /// <summary>Completes the occurrence and applies its effects, unless a condition of the request fails.</summary>
    public static async Task CompleteAsync(HttpCall call)
    {
        var parser = new TransactionJson(call);
        var (run, effects) =
            await call.ReadJsonAsync(json => WorkerRequests.ReadCompletion(json, parser)).ConfigureAwait(false);
        var write = await parser.BeginWriteAsync().ConfigureAwait(false);
        var response = await EndAsync(call, run, effects, write, (state, _) => state.Finish()).ConfigureAwait(false);
        await call.SendJsonAsync(json => parser.WriteResults(json, effects, response)).ConfigureAwait(false);
    }

    public static async Task FailAsync(HttpCall call)
    {
        var (run, reason) =
            await call.ReadJsonAsync(json => (JobReceipt.Read(json), json.Text("reason") ?? "")).ConfigureAwait(false);
        await EndAsync(call, run, new(), await call.BeginWriteAsync().ConfigureAwait(false),
            (state, writes) => TableOf(call).Fail(writes, run.Id, state, reason, Ambient.Time.GetUtcNow()))
            .ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>Returns an occurrence that has reached no handler, and restores its attempt count.</summary>
    public static async Task ReleaseAsync(HttpCall call)
    {
        var run = await call.ReadJsonAsync(JobReceipt.Read).ConfigureAwait(false);
        await EndAsync(call, run, new(), await call.BeginWriteAsync().ConfigureAwait(false),
            (state, _) => state.PutBack()).ConfigureAwait(false);
        call.SendNoContent();
    }

    /// <summary>
    /// Stores the job's next state with the effects and releases its lock, unless a condition of the effects fails. The
    /// reads have write ids too, so that a repeated request makes the same calls and finds their results.
    /// </summary>
    private static async Task<TransactionResponse> EndAsync(HttpCall call, JobReceipt run, TransactionRequest effects,
        WriteId? write, Func<ScheduledJob, JobWrites, ScheduledJob?> change)
    {
        var table = TableOf(call);
        var key = ByteString.CopyFromUtf8(table.KeyOf(run.Id));
        while (true)
        {
            var read = await SendAsync(new() { Success = { new TransactionOperation { Get = new() { Key = key } } } })
                .ConfigureAwait(false);
            var stored = read.Results[0].Get.Kvs.FirstOrDefault();
            var state = stored is null ? null : JobTable.ParseJob(KvEntry.From(stored));
            var writes = new JobWrites();
            // A worker that has lost the job commits nothing. Its transaction only checks the fence.
            var isHeld = state?.Token == run.Fence.Token;
            if (isHeld) table.Write(writes, run.Id, state, change(state!, writes));
            var unchanged = new Compare { Key = key, ModRevision = isHeld ? stored!.ModRevision : long.MaxValue };
            var response = await SendAsync(new()
            {
                Compares = { effects.Compares, unchanged },
                Success = { effects.Success, writes.ToOperations().Select(each => each.Message) },
                Failure = { new TransactionOperation { Get = new() { Key = key, KeysOnly = true } } },
                Fence = run.Fence,
            }).ConfigureAwait(false);
            if (!isHeld)
                throw new ProblemException(new Problem(NodeErrorCode.NotFound,
                    $"the job '{run.Id}' was deleted or moved, or this run has ended; nothing changed"));
            if (response.Succeeded) await QueueEndpoints.UnlockAsync(call, run).ConfigureAwait(false);
            // Start again if the job was paused or redefined between the two calls.
            if (response.Succeeded || response.Results[0].Get.Kvs.FirstOrDefault()?.ModRevision == stored!.ModRevision)
                return response;
        }

        Task<TransactionResponse> SendAsync(TransactionRequest request)
        {
            (request.AcrossRanges, request.WriteId) = (true, write);
            write = write is null ? null : new WriteId(write) { Sequence = write.Sequence + 1 };
            return TransactionEndpoints.SendAsync(call, request);
        }
    }

    private static JobTable TableOf(HttpCall call) => new(RecipeNames.Part(call.Target.Name, "scheduler name"));

    private static SchedulerSource SourceOf(HttpCall call, KvClient client) =>
        new(client, TableOf(call), Ambient.Time);
}
