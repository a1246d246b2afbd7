using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Makes generated calls through the SDK, and records them. Its calls may run concurrently.</summary>
internal sealed class GeneratedClient(KvClient client, GeneratorScene scene, GeneratedHistory history,
    ICommitObserver? observer = null)
{
    /// <inheritdoc cref="GeneratedHistory.RecordAsync" path="/exception"/>
    public Task CallAsync(int seed) => history.RecordAsync(call =>
    {
        var random = new Random(seed);
        var steps = new StepGenerator(scene, random.Next());
        if (random.Chance(scene.RacePercent))
            return RunBodyAsync(call, random, (generator, results) => generator.RaceForSeat(results));
        if (random.Chance(3)) return ReadSnapshotAsync(call, [steps.Read(), steps.Read()]);
        if (random.Chance(20)) return RunPlainAsync(call, steps.Plain());

        call.Fence = steps.Fence();
        return random.Chance(scene.OneShotPercent)
            ? CommitAsync(call, steps.OneShot())
            : RunBodyAsync(call, random, (generator, results) => generator.Body(results));
    });

    /// <summary>Reads all keys, indexes and jobs, so that the serial order must also explain the final state.</summary>
    public async Task ReadEverythingAsync()
    {
        history.IsQuiet = true;
        await history.RecordAsync(call => CommitAsync(call, new([], [new Step.Scan(GeneratedKeys.All)], [])));
        await history.RecordAsync(ListJobsAsync);

        List<Step> reads = [.. GeneratedKeys.Bounds.Select(key => new Step.Get(key))];
        foreach (var index in scene.Indexes)
        {
            var query = new Step.Query(index, Tenant: null, From: 0, Through: GeneratedKeys.Codes);
            if (index.Kind != IndexKind.PerTenant) reads.Add(query);
            else reads.AddRange(GeneratedKeys.Tenants.Select(tenant => query with { Tenant = tenant }));
        }

        // Only a count shows an entry whose record is gone.
        reads.AddRange([.. reads.OfType<Step.Query>().Select(query => query with { IsCount = true })]);
        foreach (var read in reads) await history.RecordAsync(call => RunPlainAsync(call, read));
    }

    private static KvFence? FenceOf(GeneratedCall call) =>
        call.Fence == 0 ? null : new KvFence(GeneratedKeys.Name, call.Fence);

    private async Task RunBodyAsync(GeneratedCall call, Random random,
        Func<StepGenerator, IReadOnlyList<string>, IEnumerable<Step>> drawBody)
    {
        var seed = random.Next();
        var abandons = random.Chance(4);
        var options = new KvRunOptions
        {
            Fence = abandons ? null : FenceOf(call),
            MaxAttempts = random.Next(2, 8),
            ShareCommit = scene.SharesCommits,
            Timeout = GeneratedHistory.Timeout,
        };

        IKvTransactionContext? finished = null;
        try
        {
            await client.RunAsync(RunAttemptAsync, options);
            observer?.AttemptEnded(call, finished!, hasCommitted: true);
        }
        catch (AbandonedException)
        {
            call.Refusal = GeneratedCall.Abandoned;
        }

        async Task RunAttemptAsync(IKvTransactionContext transaction)
        {
            if (finished is not null) observer?.AttemptEnded(call, finished, hasCommitted: false);
            finished = null;
            call.Steps = [];
            call.Results = [];

            foreach (var step in drawBody(new StepGenerator(scene, seed), call.Results))
            {
                call.Steps.Add(step);
                call.Results.Add(await BodySteps.RunAsync(client, transaction, step));
            }

            if (abandons) throw new AbandonedException();
            finished = transaction;
        }
    }

    private async Task CommitAsync(GeneratedCall call, Step.Branch branch)
    {
        call.Steps.Add(branch);
        var options = new KvWriteOptions { Fence = FenceOf(call), Timeout = GeneratedHistory.Timeout };
        var result = await OneShotSteps.TransactionOf(client, branch).CommitAsync(options);

        call.Results.Add(OneShotSteps.Describe(branch, result.Succeeded, result.Results));
        observer?.OneShotEnded(call, branch, result.Succeeded);
    }

    private async Task ReadSnapshotAsync(GeneratedCall call, List<Step> reads)
    {
        call.Steps = reads;
        var snapshot = await client.SnapshotAsync([GeneratedKeys.All.ToRange()]);
        foreach (var read in reads) call.Results.Add(await BodySteps.ReadAsync(snapshot, read));
    }

    private async Task RunPlainAsync(GeneratedCall call, Step step)
    {
        call.Steps.Add(step);
        switch (step)
        {
            case Step.Put put:
                var options = BodySteps.OptionsOf(put) with { Timeout = GeneratedHistory.Timeout };
                await client.PutAsync(put.Key, (KvBytes)put.Value, options);
                break;
            case Step.Delete delete:
                await client.DeleteAsync(delete.Keys.Start, new KvWriteOptions { Timeout = GeneratedHistory.Timeout });
                break;
            case Step.Query query:
                call.Results.Add(await BodySteps.QueryAsync(client.Indexes, transaction: null, query));
                break;
            default:
                await InspectAsync(call, ((Step.Get)step).Key);
                break;
        }
    }

    private async Task InspectAsync(GeneratedCall call, string key)
    {
        if (await client.GetAsync(key) is not { } entry)
        {
            call.Results.Add("[]");
            return;
        }

        ulong? version = scene.SharesCommits ? null : entry.Version;
        var inspect = new Step.Inspect(key, entry.CreateRevision, entry.ModRevision, version);
        call.Steps = [inspect];
        call.Results.Add(entry.ValueText);
        scene.Seen[key] = (inspect, entry.ValueText);
    }

    private async Task ListJobsAsync(GeneratedCall call)
    {
        call.Steps.Add(new Step.ListJobs());
        var ready = client.ScanAsync(KvRange.Prefix($"queue/{GeneratedKeys.Name}/jobs/"));
        var waiting = client.ScanAsync(KvRange.Prefix($"queue/{GeneratedKeys.Name}/jobs.waiting/"));

        var payloads = await ready.Concat(waiting).Select(job => job.ValueText).ToListAsync();
        call.Results.Add($"[{string.Join(' ', payloads.Order(StringComparer.Ordinal))}]");
    }

    /// <summary>Ends a body without a commit. The SDK must still validate its reads.</summary>
    private sealed class AbandonedException : Exception;
}
