using KvStore.Client.Internal.Recipes;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;

namespace KvStore.Client.Recipes;

/// <summary>
/// A work queue for many workers. A job stays in the queue until a worker completes it. The worker holds the job's lock
/// meanwhile, so no other worker receives it. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// Each job is delivered at least once, roughly in order of arrival, and is completed once. It is redelivered only
/// after its worker returns it or the worker's lease expires. A waiting worker finds such a job at most one
/// <see cref="KvLockOptions.TimeToLive"/> after that expiry. A worker that has lost its job can neither complete it nor
/// write with <see cref="KvWorkItem.Fence"/>.
/// </para>
/// <para>
/// Effects that are passed to <see cref="KvWorkItem.CompleteAsync(IEnumerable{KvOperation}, CancellationToken)"/>
/// happen exactly once, in the fenced transaction that removes the job. They may use any keys of the keyspace. Below
/// cluster version 3, their keys must start with <c>queue/</c>.
/// </para>
/// <para>
/// Other fenced writes come from one worker at a time, but are repeated if a worker dies before completing the job.
/// Make them idempotent, for example by creating a key only if it is absent. Effects outside the store happen at least
/// once.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// var queue = new KvWorkQueue(client, "mails");
/// await queue.EnqueueAsync("to: ann");
/// await using var job = await queue.TakeAsync();
/// await job.CompleteAsync([KvOperation.Put($"sent/{job.Id}", "by worker 1")]);
/// </code>
/// </example>
public sealed class KvWorkQueue
{
    private readonly IKvClient _client;
    private readonly RecipeEnvironment _environment;
    private readonly string _prefix;
    private readonly string _sequenceKey;

    /// <summary>Creates a handle to a queue.</summary>
    /// <param name="client">The client whose default keyspace holds the queue.</param>
    /// <param name="name">The queue's name, 1 to 500 bytes without <c>/</c>. The keys and locks of its jobs are named
    /// <c>queue/NAME/jobs/ID</c>.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvWorkQueue(IKvClient client, string name)
    {
        ArgumentNullException.ThrowIfNull(client);
        _environment = new RecipeEnvironment(client);
        (_client, Name) = (client, RecipeNames.Part(name, "queue name"));
        (_prefix, _sequenceKey) = ($"queue/{Name}/jobs/", $"queue/{Name}/sequence");
    }

    /// <inheritdoc cref="KvWorkQueue(IKvClient, string)"/>
    public KvWorkQueue(KvClient client, string name)
        : this((IKvClient)client, name)
    {
    }

    /// <summary>The queue's name.</summary>
    public string Name { get; }

    /// <summary>Adds a job at the end of the queue.</summary>
    /// <param name="payload">The job's data, which has the size limit of a value (see
    /// <see cref="KvKeyspace"/>).</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be added.</param>
    /// <returns>The job's id, which has 20 digits.</returns>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. If
    /// <see cref="KvException.OutcomeUnknown"/> is true, the job may have been added.</exception>
    public async Task<string> EnqueueAsync(KvBytes payload, CancellationToken cancellationToken = default)
    {
        var id = RecipeNames.DecimalKey(
            (await _client.IncrementAsync(_sequenceKey, cancellationToken: cancellationToken)
                .ConfigureAwait(false)).Value);
        await _client.PutAsync(_prefix + id, payload, cancellationToken: cancellationToken).ConfigureAwait(false);
        return id;
    }

    /// <summary>Counts the jobs that are not completed, including those in progress.</summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        _client.CountAsync(KvRange.Prefix(_prefix), cancellationToken: cancellationToken);

    /// <summary>Takes the first job that no worker holds, without waiting.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The job, or null if none is available.</returns>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task<KvWorkItem?> TryTakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        await foreach (var entry in _client.ScanAsync(KvRange.Prefix(_prefix), new KvScanOptions { PageSize = 16 },
            cancellationToken).ConfigureAwait(false))
        {
            var name = entry.KeyText;
            if ((await _client.Locks.DescribeAsync(name, 1, cancellationToken)
                .ConfigureAwait(false)).Holder is not null)
                continue;
            if (await _client.Locks.TryAcquireAsync(name, options, cancellationToken)
                .ConfigureAwait(false) is not { } held)
                continue;
            if (await StartAsync(entry, held, cancellationToken).ConfigureAwait(false) is { } item) return item;
        }
        return null;
    }

    /// <summary>Waits for a job that no worker holds, and takes it.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="KvTimeoutException">No job became available within
    /// <see cref="KvLockOptions.Wait"/>.</exception>
    /// <exception cref="KvUnavailableException">No node responded within
    /// <see cref="KvClientOptions.Timeout"/>.</exception>
    public async Task<KvWorkItem> TakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new();
        var (time, started) = (_environment.Time, _environment.Time.GetTimestamp());
        if (await TryTakeAsync(options, cancellationToken).ConfigureAwait(false) is { } there) return there;
        using var arrivals = new ArrivalBell(_client, _prefix, time, cancellationToken);
        while (true)
        {
            var left = options.Wait is { } whole ? whole - time.GetElapsedTime(started) : options.TimeToLive;
            if (left <= TimeSpan.Zero)
                throw new KvTimeoutException(
                    $"take a job from queue '{Name}': no job became available within "
                    + $"{Internal.FailureTranslation.Seconds(options.Wait ?? default)}");
            await arrivals.WaitAsync(left < options.TimeToLive ? left : options.TimeToLive).ConfigureAwait(false);
            if (await TryTakeAsync(options, cancellationToken).ConfigureAwait(false) is { } item) return item;
        }
    }

    /// <summary>
    /// Writes the job once more, which counts the attempt and finds out that it is still there. Null: it is not, and
    /// the lock is free again.
    /// </summary>
    private async Task<KvWorkItem?> StartAsync(KvEntry entry, KvLock held, CancellationToken cancellationToken)
    {
        KvWorkItem? item = null;
        try
        {
            KvEntry? there = entry;
            while (item is null && there is { } job)
            {
                var counted =
                    await _client.CompareAndSwapAsync(job.Key, KvExpectation.ModRevision(job.ModRevision), job.Value,
                        new KvWriteOptions { Fence = held.Fence }, cancellationToken).ConfigureAwait(false);
                if (counted.Swapped)
                    item = new KvWorkItem(_client, job.KeyText[_prefix.Length..], job, held, (long)job.Version);
                else there = counted.Current;
            }
            return item;
        }
        catch (KvFencedException e)
        {
            Internal.Log.RecipeRetry(_environment.Log, held.Name, e.Message);
            return null;
        }
        finally
        {
            if (item is null) await held.DisposeAsync().ConfigureAwait(false);
        }
    }
}
