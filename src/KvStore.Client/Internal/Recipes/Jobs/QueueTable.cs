using KvStore.Client.Internal.Transactions;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>Starts and ends the jobs of one work queue, which <see cref="QueueKeys"/> lays out.</summary>
internal sealed class QueueTable(IKvClient client, string name, KvWorkQueueOptions options) : IJobSource<KvWorkItem>
{
    private const int ReasonLengthMax = 4000, IdBytesMax = 255;

    /// <summary>
    /// The options of the write that records the start of a job. If the cluster is out of space, the write normally
    /// fails at once, and the job runs without that record. If only one attempt is allowed, the job must run at most
    /// once, so the write is retried until there is space.
    /// </summary>
    private readonly KvWriteOptions _start = new() { FailsWithoutSpace = options.MaxAttempts > 1 };

    /// <summary>The new key of a job's payload, and all writes that store the job there.</summary>
    private readonly record struct Place(string Key, JobWrites Writes);

    public QueueKeys Keys { get; } = new(name);

    public IKvClient Client => client;

    public KvWorkQueueOptions Options => options;

    public RecipeEnvironment Environment { get; } = new(client);

    public object Identity { get; } = (name, options);

    public TimeProvider Clock => options.Clock ?? Environment.Time;

    public IReadOnlyList<string> Lists => [Keys.Waiting, Keys.Ready];

    public KvRange Interval => new(Keys.Waiting, KvRange.Prefix(Keys.Ready).End);

    public KvScanContent Content => KvScanContent.KeysOnly;

    public bool ReusesLockNames => false;

    public string LockScopeKey => Keys.LockScope;

    public SharedListing? Shared { get; init; }

    /// <summary>Validates a job id of the caller's choice.</summary>
    public static string ChosenId(string id) =>
        !QueueKeys.IsChosen(RecipeNames.Part(id, "job id", IdBytesMax))
            ? throw new KvInvalidArgumentException($"The job id '{id}' has only digits, like the ids that the queue "
                + $"assigns. Add a prefix, as in 'order-{id}'.")
            : id;

    /// <summary>
    /// Returns the keys that show that a job with a chosen id is waiting, running or a dead letter. The id is free if
    /// none of them exists. The transactions of the Python and TypeScript SDKs read the same keys.
    /// </summary>
    public static string[] KeysOfId(QueueKeys keys, string id) =>
        [keys.Locators + id, keys.Ready + id, keys.DeadPayload(id)];

    /// <summary>Returns the nested transaction that adds a job if its chosen id is free.</summary>
    public static KvOperation AddIfAbsent(QueueKeys keys, string id, KvBytes payload, long dueUnixMs)
    {
        var key = keys.WaitingJob(id, dueUnixMs, attempts: 0);
        return KvOperation.Nested(KeysOfId(keys, id).Append(key).Select(used => KvCompare.Missing(used)),
            WaitingWrites(keys, id, key, payload).ToOperations(), []);
    }

    /// <summary>Returns the writes that store a job under <see cref="QueueKeys.Waiting"/>.</summary>
    public static JobWrites WaitingWrites(QueueKeys keys, string id, string key, KvBytes payload)
    {
        var writes = new JobWrites();
        writes.Put(key, payload);
        if (QueueKeys.IsChosen(id)) writes.Put(keys.Locators + id, keys.LocatorOf(key));
        return writes;
    }

    public string ReadyKey(string id) => Keys.Ready + id;

    public string WaitingKey(string id, TimeSpan delay, long attempts) =>
        Keys.WaitingJob(id, DueAfter(delay), attempts);

    /// <summary>Returns the Unix millisecond at which a delay ends. A job without a delay is due at once.</summary>
    public long DueAfter(TimeSpan delay)
    {
        var now = Clock.GetUtcNow();
        if (delay == TimeSpan.Zero) return Math.Max(now.ToUnixTimeMilliseconds(), 0);
        var due = delay < DateTimeOffset.MaxValue - now ? now + delay : DateTimeOffset.MaxValue;
        return RecipeNames.DueMilliseconds(due);
    }

    /// <summary>Adds a job unless its chosen id is in use. The increment creates the queue if it is new.</summary>
    public async Task<bool> TryEnqueueAsync(string id, KvBytes payload, long dueUnixMs,
        CancellationToken cancellationToken)
    {
        var add = client.Transaction()
            .Then(AddIfAbsent(Keys, ChosenId(id), payload, dueUnixMs), KvOperation.Increment(Keys.Sequence));
        return (await add.CommitAsync(cancellationToken).ConfigureAwait(false)).Nested(0).Succeeded;
    }

    /// <summary>
    /// Deletes a job with a chosen id, unless a worker holds it. A repeated HTTP request relies on this order of calls.
    /// </summary>
    public async Task<bool> CancelAsync(string id, CancellationToken cancellationToken)
    {
        var locator = await client.GetAsync(Keys.Locators + ChosenId(id), null, cancellationToken)
            .ConfigureAwait(false);
        var key = locator is { } found ? Keys.Waiting + found.Value.ToString() : ReadyKey(id);
        var removal = Completion(id, key).Writes.ToOperations().ToList();
        var unstarted = await client.Transaction().When(KvCompare.Version(key).EqualTo(1)).Then(removal)
            .Else(KvOperation.Get(KvRange.Single(key), content: KvScanContent.KeysOnly)).CommitAsync(cancellationToken)
            .ConfigureAwait(false);
        if (unstarted.Succeeded || unstarted.Results is not [KvGetResult { Entry: { } started }])
            return unstarted.Succeeded;
        // A worker acquires the lock before it modifies the key. If the lock is free after the key was read, the job
        // is therefore abandoned for as long as that key is unchanged.
        var held = await new JobLockReader(client, Keys.LockScope).FindHeldAsync([ReadyKey(id)], cancellationToken)
            .ConfigureAwait(false);
        // A running job leads to a write whose condition fails, which gives a repeated request its stored result.
        var abandoned = KvCompare.ModRevision(key).EqualTo(held is { Count: 0 } ? started.ModRevision : long.MaxValue);
        return (await client.Transaction().When(abandoned).Then(removal).CommitAsync(cancellationToken)
            .ConfigureAwait(false)).Succeeded;
    }

    /// <summary>
    /// Adds a job whose key consists of the prefix and a new id, and returns that id. A repeated HTTP request relies on
    /// this order of calls.
    /// </summary>
    public async Task<string> EnqueueAsync(string prefix, KvBytes payload, CancellationToken cancellationToken)
    {
        var add = KvOperation.Update(Keys.Sequence, KvUpdate.NumberedPut(prefix, payload));
        for (var collisions = 1; ; collisions++)
        {
            try
            {
                var result = await client.Transaction().Then(add).CommitAsync(cancellationToken).ConfigureAwait(false);
                return RecipeNames.DecimalKey(result.Update(0).Number);
            }
            catch (KvPreconditionFailedException e) when (e.Reason == KvErrorReason.AlreadyExists && !e.OutcomeUnknown)
            {
                await AdvanceCounterAsync(QueueKeys.IdsToSkip(collisions), cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Adds a job to a transaction. Its id is allocated outside of that transaction.</summary>
    public async Task<string> EnqueueAsync(IKvTransactionContext transaction, string prefix, KvBytes payload,
        CancellationToken cancellationToken)
    {
        for (var collisions = 0; ; collisions++)
        {
            var id = RecipeNames.DecimalKey(
                await AdvanceCounterAsync(QueueKeys.IdsToSkip(collisions) + 1, cancellationToken)
                    .ConfigureAwait(false));
            if (await IKeyCreator.TryCreateAsync(transaction, prefix + id, payload, cancellationToken)
                .ConfigureAwait(false))
                return id;
        }
    }

    /// <summary>Frees a chosen id within the completion of its job, so that a successor can take that id.</summary>
    public void FreeId(IKvTransactionContext completion, string id, KvBytes key)
    {
        if (!QueueKeys.IsChosen(id)) return;
        completion.Delete(Keys.Locators + id);
        if (key == (KvBytes)ReadyKey(id)) completion.Delete(key);
    }

    /// <summary>Returns the ending that removes a job.</summary>
    public JobEnding Completion(string id, KvBytes key) =>
        // A chosen id can be used again at once, so the lock of its completed job must not stay held.
        Ending(key, Removal(id), QueueKeys.IsChosen(id) ? JobReleaseReason.Kept : JobReleaseReason.Deleted);

    /// <summary>Returns the ending that delays a failed attempt, or makes the job a dead letter.</summary>
    public JobEnding Failure(string id, KvBytes key, KvBytes payload, long attempts, string reason) =>
        Move(id, key, JobReleaseReason.Kept, attempts < options.MaxAttempts ? options.DelayAfter(attempts) : null,
            newId => PlaceAfterFailure(newId, payload, attempts, reason));

    /// <summary>
    /// Returns the ending that restores the attempt count of a job that no handler has seen. The key's version counts
    /// the attempts and cannot decrease, so the job moves to a new key. At a quota, the attempt stays counted.
    /// </summary>
    public JobEnding PutBack(string id, KvBytes key, KvBytes payload, long attempt) =>
        Move(id, key, JobReleaseReason.Returned, delayAtQuota: TimeSpan.Zero,
            newId => PlaceWaiting(newId, Keys.OverdueJob(newId, attempt - 1, key.ToString()), payload));

    public JobCandidate? Parse(KvEntry entry) => TryParse(entry.KeyText) is var (id, due, _)
        ? new JobCandidate(entry, ReadyKey(id), due, IsStarted: entry.Version > 1)
        {
            IsLoaded = true, Arrival = QueueKeys.IsOverdue(due) ? 0 : entry.ModRevision,
        }
        : null;

    public Task<IEnumerable<JobCandidate>> LoadAsync(IReadOnlyList<JobCandidate> candidates) =>
        Task.FromResult<IEnumerable<JobCandidate>>(candidates);

    public async Task<KvWorkItem?[]> StartAsync(IReadOnlyList<(JobCandidate Candidate, JobLock Lock)> claims)
    {
        // Count the attempt by incrementing the version of the job's key. SetTimeToLive does that while keeping the
        // value, so the payload is not written to the Raft log again.
        var starts = claims.Select(claim => claim.Candidate.Entry).Select(seen => KvOperation.Nested(
            [KvCompare.ModRevision(seen.Key).EqualTo(seen.ModRevision)],
            [KvOperation.Get(seen.Key), KvOperation.SetTimeToLive(seen.Key, null)], []));
        KvTransactionResult result;
        try
        {
            result = await client.Transaction().Then(starts).CommitAsync(_start).ConfigureAwait(false);
        }
        catch (KvResourceExhaustedException e) when (_start.FailsWithoutSpace
            && e.Reason is KvErrorReason.DiskFull or KvErrorReason.MemoryFull)
        {
            // The cluster has no space to record the starts, each of which stores a new version of the payload. Run the
            // jobs without recording their start, because completing them frees space.
            Log.AttemptsNotCounted(Environment.Log, name, e.Reason);
            return await Task.WhenAll(claims.Select(claim => DeliverUncountedAsync(claim.Candidate.Entry, claim.Lock)))
                .ConfigureAwait(false);
        }
        return await Task.WhenAll(claims.Select((claim, index) => DeliverAsync(result.Nested(index), claim.Lock)))
            .ConfigureAwait(false);
    }

    private static JobEnding Ending(KvBytes key, JobWrites writes, JobReleaseReason release)
    {
        writes.Delete(key);
        return new(key, KvCompare.Exists(key), writes, release);
    }

    private async Task<long> AdvanceCounterAsync(long count, CancellationToken cancellationToken) =>
        (await client.IncrementAsync(Keys.Sequence, count, null, cancellationToken).ConfigureAwait(false)).Value;

    /// <summary>Returns the ending that moves a job to the place that a function returns for its id.</summary>
    private JobEnding Move(string id, KvBytes key, JobReleaseReason release, TimeSpan? delayAtQuota,
        Func<string, Place> placeOf)
    {
        return To(placeOf(id)) with { Substitute = token => To(placeOf(QueueKeys.SubstituteId(id, token)), id) };

        JobEnding To(Place place, string? formerId = null)
        {
            if (formerId is not null && QueueKeys.IsChosen(formerId)) place.Writes.Delete(Keys.Locators + formerId);
            return Ending(key, place.Writes, release) with { Target = place.Key, DelayAtQuota = delayAtQuota };
        }
    }

    private Place PlaceWaiting(string id, string key, KvBytes payload) =>
        new(key, WaitingWrites(Keys, id, key, payload));

    private Place PlaceAfterFailure(string id, KvBytes payload, long attempts, string reason)
    {
        if (attempts < options.MaxAttempts)
            return PlaceWaiting(id, WaitingKey(id, options.DelayAfter(attempts), attempts), payload);
        var writes = Removal(id);
        writes.Put(Keys.DeadPayload(id), payload);
        // If the truncation splits a surrogate pair, the encoder replaces the remaining half.
        writes.Put(Keys.DeadReason(id, attempts),
            System.Text.Encoding.UTF8.GetBytes(reason[..Math.Min(reason.Length, ReasonLengthMax)]));
        return new(Keys.DeadPayload(id), writes);
    }

    /// <summary>Returns the writes that accompany the deletion of a job that will not wait again.</summary>
    private JobWrites Removal(string id)
    {
        var writes = new JobWrites();
        if (QueueKeys.IsChosen(id)) writes.Delete(Keys.Locators + id);
        return writes;
    }

    private async Task<KvWorkItem?> DeliverAsync(KvNestedResult start, JobLock held)
    {
        if (start.Results is not [KvGetResult { Entry: { } before }, _]) return null;
        var item = ItemOf(before, held);
        if (item.Attempt <= options.MaxAttempts) return item;
        held.HasGivenUp = await item.TryGiveUpAsync(item.Attempt - 1, KvWorkItem.NoResult).ConfigureAwait(false);
        return null;
    }

    private async Task<KvWorkItem?> DeliverUncountedAsync(KvEntry seen, JobLock held)
    {
        // Skip a job that has been started before. The cluster has no space, so this attempt would run without
        // modifying the job's key. The earlier worker would then not notice that it has lost the job, and could still
        // complete it.
        if (seen.Version > 1) return null;
        if (await client.GetAsync(seen.Key).ConfigureAwait(false) is not { } job || job.ModRevision != seen.ModRevision)
            return null;
        held.MarkUncounted();
        // A job that has used all its attempts is not delivered. It becomes a dead letter once the cluster has space
        // for that write.
        return ItemOf(job, held) is var item && item.Attempt <= options.MaxAttempts ? item : null;
    }

    private KvWorkItem ItemOf(KvEntry before, JobLock held)
    {
        var (id, _, earlierAttempts) = TryParse(before.KeyText)!.Value;
        return new KvWorkItem(this, id, before, held, earlierAttempts + (long)before.Version);
    }

    private (string Id, DateTimeOffset Due, long Attempts)? TryParse(string key) =>
        Keys.ParseJob(key) ?? (key.StartsWith(Keys.Waiting, StringComparison.Ordinal)
            ? throw new KvPreconditionFailedException($"The key '{key}' was not written by a work queue. Delete it. "
                + "If a later release wrote it, upgrade this program instead.")
            : null);
}
