using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// The keys of one scheduler under <c>scheduler/NAME/</c>. <c>jobs/JOB</c> stores the job, and <c>failed/JOB</c> stores
/// its last failed occurrence. <c>due/MILLISECONDS/JOB</c> is an index of the jobs by the time of their next attempt.
/// An index entry has a non-empty value once an attempt has started. That value is only a hint, because releases up to
/// 0.3.0 always leave it empty. A paused job has no index entry.
/// </summary>
internal sealed partial class JobTable(string name)
{
    public const string Root = "scheduler/";

    private const int TimeDigits = 20, ReasonLengthMax = 4000;

    public string IndexPrefix { get; } = $"{Root}{name}/due/";

    public string FailurePrefix { get; } = $"{Root}{name}/failed/";

    public string JobPrefix { get; } = $"{Root}{name}/jobs/";

    public string LockScopeKey { get; } = $"{Root}{name}/lock-scope";

    /// <summary>The job's key, which is also the name of its lock.</summary>
    public string KeyOf(string job) => JobPrefix + job;

    /// <summary>
    /// Parses an index entry into its time and job name. The stored time was rounded up, so the job is certainly due at
    /// that time.
    /// </summary>
    public (DateTimeOffset Time, string Job) ParseIndex(KvEntry entry)
    {
        var rest = entry.KeyText.AsSpan(IndexPrefix.Length);
        return rest.IndexOf('/') == TimeDigits
            && long.TryParse(rest[..TimeDigits], NumberStyles.None, CultureInfo.InvariantCulture, out var milliseconds)
            && milliseconds <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? (DateTimeOffset.FromUnixTimeMilliseconds(milliseconds), rest[(TimeDigits + 1)..].ToString())
            : throw Foreign(entry, "It has no due time, and can be deleted.");
    }

    /// <summary>
    /// Reads a job, and stores the result of a change unless the job has changed meanwhile, in which case it starts
    /// again. A repeated HTTP request relies on this order of calls.
    /// </summary>
    /// <returns>The job before and after the change. Null means that it does not exist.</returns>
    public async Task<(ScheduledJob? Before, ScheduledJob? After)> ChangeAsync(IKvClient client, string job,
        Func<ScheduledJob?, JobWrites, ScheduledJob?> change, CancellationToken cancellationToken)
    {
        RecipeNames.Part(job, "job name");
        while (true)
        {
            var entry = await client.GetAsync(KeyOf(job), null, cancellationToken).ConfigureAwait(false);
            var (before, writes) = (entry is { } found ? ParseJob(found) : null, new JobWrites());
            var after = change(before, writes);
            // All instances of a service define the same jobs when they start, and must not conflict with each other.
            var isSame = after is null ? entry is null
                : entry is { } old && old.Value.Span.SequenceEqual(ValueOf(after));
            if (isSame && writes.IsEmpty) return (before, after);
            var result = await client.Transaction()
                .When(KvCompare.ModRevision(KeyOf(job)).EqualTo(entry?.ModRevision ?? 0))
                .Then(Write(writes, job, before, after).ToOperations())
                .CommitAsync(null, cancellationToken).ConfigureAwait(false);
            if (result.Succeeded) return (before, after);
        }
    }

    public static ScheduledJob ParseJob(KvEntry entry) => Parse(entry, Json.Default.ScheduledJob, job =>
        job is { Times: not null, Payload: not null, RetryDelay.Ticks: >= 0, MissedAfter.Ticks: >= 0 }
        && Enum.IsDefined(job.MissedRuns)
        && Array.TrueForAll(job.Earlier ?? [], earlier => earlier?.Times is not null));

    public static byte[] ValueOf(ScheduledJob job) =>
        JsonSerializer.SerializeToUtf8Bytes(job, Json.Default.ScheduledJob);

    /// <summary>Replaces, creates or deletes a job, together with its index entry.</summary>
    public JobWrites Write(JobWrites writes, string job, ScheduledJob? before, ScheduledJob? after)
    {
        if (before is not null) writes.Delete(IndexKey(job, before));
        if (after is null)
        {
            writes.Delete(KeyOf(job));
            return writes;
        }
        writes.Put(KeyOf(job), ValueOf(after));
        if (after.IsActive) writes.Put(IndexKey(job, after), after.Token == 0 ? "" : "started");
        return writes;
    }

    /// <summary>Returns null if the job was deleted or moved, or if the attempt with this token has ended.</summary>
    public static HeldRun? FindRun(string job, KvEntry? stored, ulong token) =>
        stored is { } entry && ParseJob(entry) is var state && state.Token == token
            ? new(job, state, KvCompare.ModRevision(entry.Key).EqualTo(entry.ModRevision)) : null;

    /// <summary>
    /// Returns the run without reading the job. Unless the job was redefined, its stored value is the one that the
    /// attempt wrote, including the attempt's token, so a transaction can compare against that value.
    /// </summary>
    public HeldRun AssumeRun(string job, ScheduledJob claimed) =>
        new(job, claimed, KvCompare.Value(KeyOf(job)).EqualTo(ValueOf(claimed)));

    /// <summary>Returns the ending that advances a job to its next occurrence, or deletes it after its last.</summary>
    public JobEnding Completion(HeldRun run) => Ending(run, new(), run.State.Finish());

    /// <summary>Returns the ending that retries an occurrence later, or gives it up after its last attempt.</summary>
    public JobEnding Failure(HeldRun run, string reason, DateTimeOffset now)
    {
        var writes = new JobWrites();
        return Ending(run, writes, run.State.Attempts < run.State.MaxAttempts ? run.State.RetryLater(now)
            : GiveUp(writes, run.Job, run.State, reason[..Math.Min(reason.Length, ReasonLengthMax)]));
    }

    /// <summary>Returns the ending that restores the attempt count of an occurrence that no handler has seen.</summary>
    public JobEnding PutBack(HeldRun run) => Ending(run, new(), run.State.PutBack());

    /// <summary>
    /// Records the current occurrence as failed, and returns the job advanced to its next occurrence, if any.
    /// </summary>
    public ScheduledJob? GiveUp(JobWrites writes, string job, ScheduledJob state, string reason)
    {
        var failure = new KvJobFailure(job, state.Due, state.Attempts, reason, state.Payload);
        writes.Put(FailurePrefix + job, JsonSerializer.SerializeToUtf8Bytes(failure, Json.Default.KvJobFailure));
        return state.Finish();
    }

    /// <summary>Lists the recorded failures from a job's name on. A limit of 0 means no limit.</summary>
    public async IAsyncEnumerable<KvJobFailure> ListFailuresAsync(IKvClient client, string first, int limit,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var range = new KvRange(FailurePrefix + first, KvRange.Prefix(FailurePrefix).End);
        await foreach (var entry in client.ScanAsync(range, new() { Limit = limit }, cancellationToken)
            .ConfigureAwait(false))
            yield return ParseFailure(entry);
    }

    public static KvJobFailure ParseFailure(KvEntry entry) =>
        Parse(entry, Json.Default.KvJobFailure, failure => failure is { Job: not null, Reason: not null });

    private JobEnding Ending(HeldRun run, JobWrites writes, ScheduledJob? next) =>
        new(KeyOf(run.Job), run.Unchanged, Write(writes, run.Job, run.State, next),
            next is null ? JobReleaseReason.Deleted : JobReleaseReason.Kept);

    private string IndexKey(string job, ScheduledJob state) =>
        $"{IndexPrefix}{RecipeNames.TimeKey(state.NotBefore)}/{job}";

    private static T Parse<T>(KvEntry entry, JsonTypeInfo<T> type, Func<T, bool> isComplete)
    {
        try
        {
            return JsonSerializer.Deserialize(entry.Value.Span, type) is { } value && isComplete(value)
                ? value : throw Foreign(entry, "A member is missing or invalid.");
        }
        catch (JsonException e)
        {
            throw Foreign(entry, e.Message, e);
        }
    }

    private static KvPreconditionFailedException Foreign(KvEntry entry, string problem, Exception? inner = null) =>
        new($"The key '{entry.KeyText}' was not written by a scheduler of this release: {problem} If a later release "
            + "wrote it, upgrade this program.", inner: inner);

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
    [JsonSerializable(typeof(ScheduledJob))]
    [JsonSerializable(typeof(KvJobFailure))]
    private sealed partial class Json : JsonSerializerContext;
}
