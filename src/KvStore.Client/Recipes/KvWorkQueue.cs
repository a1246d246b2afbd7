using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Internal.Recipes.Jobs;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Recipes;

/// <summary>
/// A work queue for many workers. A job stays in the queue until a worker completes it. The worker holds the job's lock
/// meanwhile, so no other worker receives it. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// Each job is delivered at least once, roughly in order of arrival, and is completed once. It is redelivered only
/// after its worker returns it or the worker's lease expires. Workers find such a job at most one
/// <see cref="KvLockOptions.TimeToLive"/> after that expiry, even behind a backlog. A worker that has lost its job can
/// neither complete it nor write with <see cref="KvWorkItem.Fence"/>.
/// </para>
/// <para>
/// Effects that are passed to <see cref="KvWorkItem.CompleteAsync(IEnumerable{KvOperation}, CancellationToken)"/>
/// happen exactly once, in the transaction that removes the job. They may use any keys of the keyspace.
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
    private static readonly KvWorkQueueOptions Unlimited = new() { MaxAttempts = int.MaxValue };

    private readonly IKvClient _client;
    private readonly QueueTable _table;
    private readonly QueueAdministration _administration;

    /// <summary>Creates a handle to a queue whose workers retry a job without an attempt limit.</summary>
    /// <param name="client">The client whose default keyspace holds the queue.</param>
    /// <param name="name">The queue's name, 1 to 500 bytes without <c>/</c>. The keys and locks of its jobs are named
    /// <c>queue/NAME/jobs/ID</c>.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid.</exception>
    public KvWorkQueue(IKvClient client, string name)
        : this(client, name, Unlimited)
    {
    }

    /// <summary>Creates a handle to a queue with a retry delay and an attempt limit.</summary>
    /// <param name="client">The client whose default keyspace holds the queue.</param>
    /// <param name="name">The queue's name, 1 to 500 bytes without <c>/</c>.</param>
    /// <param name="options">The options. The attempt limit and the retry delays apply to the jobs that this handle
    /// takes, and not to the jobs that it enqueues.</param>
    /// <exception cref="KvInvalidArgumentException">The name or an option is invalid.</exception>
    public KvWorkQueue(IKvClient client, string name, KvWorkQueueOptions options)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(options);
        (_client, Name) = (client, RecipeNames.Part(name, "queue name"));
        _table = new QueueTable(client, Name, options.Checked());
        _administration = new QueueAdministration(new ClientQueueStore(client), _table.Keys);
    }

    /// <summary>The queue's name.</summary>
    public string Name { get; }

    /// <summary>Lists the names of the queues in a client's default keyspace.</summary>
    /// <param name="client">The client, which needs permission to read all keys under <c>queue/</c>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public static IAsyncEnumerable<string> ListNamesAsync(IKvClient client,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        return QueueAdministration.ListNamesAsync(new ClientQueueStore(client), prefix: "",
            QueueInterval.Under(QueueKeys.Root), cancellationToken);
    }

    /// <summary>Adds a job at the end of the queue.</summary>
    /// <param name="payload">The job's data, which has the size limit of a value (see
    /// <see cref="KvKeyspace"/>).</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be added.</param>
    /// <returns>The job's id, which has 20 digits.</returns>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. If
    /// <see cref="KvException.OutcomeUnknown"/> is true, the job may have been added.</exception>
    public Task<string> EnqueueAsync(KvBytes payload, CancellationToken cancellationToken = default) =>
        EnqueueDelayedAsync(payload, TimeSpan.Zero, cancellationToken);

    /// <summary>Adds a job that no worker receives before a delay has passed on the workers' clocks.</summary>
    /// <param name="payload">The job's data, which has the size limit of a value.</param>
    /// <param name="delay">The delay, which must not be negative.</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be added.</param>
    /// <inheritdoc cref="EnqueueAsync(KvBytes, CancellationToken)" path="/returns|/exception"/>
    public async Task<string> EnqueueDelayedAsync(KvBytes payload, TimeSpan delay,
        CancellationToken cancellationToken = default) =>
        await _table.EnqueueAsync(NewJobPrefix(delay), payload, cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Adds a job as part of a transaction, so that it exists only if the transaction commits. The id is allocated
    /// outside the transaction, so concurrent transactions do not conflict, and an attempt that does not commit skips
    /// an id.
    /// </summary>
    /// <param name="transaction">A transaction in the queue's keyspace, through any client or prefix view.</param>
    /// <param name="payload">The job's data, which has the size limit of a value.</param>
    /// <param name="delay">How long after this call the job becomes available. It must not be negative.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The id that the job has if the transaction commits.</returns>
    /// <exception cref="KvInvalidArgumentException">The transaction is in another keyspace or cluster.</exception>
    public async Task<string> EnqueueAsync(IKvTransactionContext transaction, KvBytes payload, TimeSpan delay = default,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        transaction = await JoinedReaders.JoinAsync(_client, transaction, $"enqueue in '{Name}'", cancellationToken)
            .ConfigureAwait(false);
        return await _table.EnqueueAsync(transaction, NewJobPrefix(delay), payload, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Adds a job with an id of the caller's choice, unless a job with that id is waiting, running or a dead letter.
    /// The id is free again once its job is completed, cancelled or deleted.
    /// </summary>
    /// <param name="id">1 to 255 bytes without <c>/</c>, of which at least one is not a digit.</param>
    /// <param name="payload">The job's data, which has the size limit of a value.</param>
    /// <param name="delay">How long after this call the job becomes available. It must not be negative.</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be added.</param>
    /// <returns>False if the id is in use. The existing job is then unchanged.</returns>
    /// <exception cref="KvInvalidArgumentException">The id is invalid.</exception>
    public async Task<bool> TryEnqueueAsync(string id, KvBytes payload, TimeSpan delay = default,
        CancellationToken cancellationToken = default) =>
        await _table.TryEnqueueAsync(id, payload, _table.DueAfter(Checked(delay)), cancellationToken)
            .ConfigureAwait(false);

    /// <summary>Like <see cref="TryEnqueueAsync"/>, but the job exists only if the transaction commits.</summary>
    /// <remarks>In the transaction that completes a job, the id of that job is already free.</remarks>
    /// <param name="transaction">A transaction in the queue's keyspace, through any client or prefix view.</param>
    /// <param name="id">1 to 255 bytes without <c>/</c>, of which at least one is not a digit.</param>
    /// <param name="payload">The job's data, which has the size limit of a value.</param>
    /// <param name="delay">How long after this call the job becomes available. It must not be negative.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>False if the id is in use.</returns>
    public async Task<bool> TryEnqueueInAsync(IKvTransactionContext transaction, string id, KvBytes payload,
        TimeSpan delay = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        QueueTable.ChosenId(id);
        var due = _table.DueAfter(Checked(delay));
        transaction = await JoinedReaders.JoinAsync(_client, transaction, $"enqueue in '{Name}'", cancellationToken)
            .ConfigureAwait(false);
        foreach (var used in QueueTable.KeysOfId(_table.Keys, id))
            if (await transaction.GetAsync(used, cancellationToken).ConfigureAwait(false) is not null) return false;
        // The increment creates the queue if it is new.
        await _client.IncrementAsync(_table.Keys.Sequence, cancellationToken: cancellationToken).ConfigureAwait(false);
        // The key can still belong to the job that this transaction completes.
        string key;
        do key = _table.Keys.WaitingJob(id, due++, attempts: 0);
        while (!await IKeyCreator.TryCreateAsync(transaction, key, payload, cancellationToken).ConfigureAwait(false));
        transaction.Put(_table.Keys.Locators + id, _table.Keys.LocatorOf(key));
        return true;
    }

    /// <summary>
    /// Deletes a job that waits for a worker, for its delay or for its retry. That includes the job of a crashed worker
    /// once its lease has expired, if the caller may read the queue's locks. A job that has failed at a storage quota
    /// stays locked during its retry delay, and counts as running.
    /// </summary>
    /// <param name="id">The id that was passed to <see cref="TryEnqueueAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the call. The job may still be deleted.</param>
    /// <returns>False if the job is running, is a dead letter, or does not exist.</returns>
    /// <exception cref="KvInvalidArgumentException">The id is not one that a caller can choose.</exception>
    public Task<bool> CancelAsync(string id, CancellationToken cancellationToken = default) =>
        _table.CancelAsync(id, cancellationToken);

    /// <summary>Counts the jobs that are ready, delayed or in progress. Dead letters are not counted.</summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        _client.CountAsync(_table.Interval, cancellationToken: cancellationToken);

    /// <summary>Counts the ready, running and delayed jobs and the dead letters.</summary>
    /// <returns>The counts, or null if no job was ever added to the queue.</returns>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task<KvQueueStatus?> GetStatusAsync(CancellationToken cancellationToken = default) =>
        await new QueueCounter(new ClientQueueStore(_client), _table.Keys)
            .CountWithRunningAsync(_table.Clock.GetUtcNow(), cancellationToken).ConfigureAwait(false)
            is { } counts ? new KvQueueStatus(counts) : null;

    /// <summary>
    /// Reads the job with the lowest id without taking it. The job may be delayed or in progress. Of the jobs with a
    /// delay, only the 1,000 that are due first are considered.
    /// </summary>
    /// <returns>The job, or null if the queue is empty.</returns>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task<KvQueuedJob?> PeekOldestAsync(CancellationToken cancellationToken = default) =>
        await _administration.FindOldestAsync(cancellationToken).ConfigureAwait(false) is { } job
            ? new KvQueuedJob(job) : null;

    /// <summary>Takes one of the oldest jobs that no worker holds, without waiting.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The job, or null if none is available.</returns>
    /// <exception cref="KvTimeoutException">The job's lock kept expiring before the job could be returned.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task<KvWorkItem?> TryTakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        JobDispatcher<KvWorkItem>.TakeAsync(_table, options, TimeSpan.Zero, cancellationToken);

    /// <summary>Waits for a job that no worker holds, and takes it.</summary>
    /// <param name="options">The options of the job's lock, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait. A job that is being taken at that moment is first returned to
    /// the queue, and its attempt count does not increase.</param>
    /// <exception cref="KvTimeoutException">No job became available within
    /// <see cref="KvLockOptions.Wait"/>.</exception>
    /// <exception cref="KvUnavailableException">No node responded within
    /// <see cref="KvClientOptions.Timeout"/>.</exception>
    public async Task<KvWorkItem> TakeAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        await JobDispatcher<KvWorkItem>.TakeAsync(_table, options, options?.Wait, cancellationToken)
            .ConfigureAwait(false)
            ?? throw new KvTimeoutException($"take a job from queue '{Name}': no job became available within "
                + Internal.FailureTranslation.Seconds(options?.Wait ?? default));

    /// <summary>Lists the jobs that have used all their attempts, in the order of their ids.</summary>
    public async IAsyncEnumerable<KvDeadLetter> ListDeadLettersAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await foreach (var letter in _administration.ListDeadLettersAsync(limit: 0, cancellationToken)
            .ConfigureAwait(false))
            yield return new KvDeadLetter(letter.Id, letter.Payload, letter.Attempts, letter.Reason);
    }

    /// <summary>Returns a dead letter to the queue. The job keeps its id, and its attempts count from 1.</summary>
    /// <returns>False if the queue has no dead letter with this id.</returns>
    public async Task<bool> RetryDeadLetterAsync(string id, CancellationToken cancellationToken = default) =>
        await _administration.RequeueAsync(RecipeNames.Part(id, "job id"), cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Returns all dead letters to the queue, each in its own transaction. After an error, repeat the call to return
    /// the rest.
    /// </summary>
    /// <returns>The number of jobs that this call returned.</returns>
    public Task<long> RetryAllDeadLettersAsync(CancellationToken cancellationToken = default) =>
        _administration.ChangeAllAsync(_administration.RequeueAsync, cancellationToken);

    /// <summary>Deletes a dead letter.</summary>
    /// <returns>False if the queue has no dead letter with this id.</returns>
    public async Task<bool> DeleteDeadLetterAsync(string id, CancellationToken cancellationToken = default) =>
        await _administration.DeleteAsync(RecipeNames.Part(id, "job id"), cancellationToken).ConfigureAwait(false);

    /// <summary>
    /// Deletes all dead letters, each in its own transaction. After an error, repeat the call to delete the rest.
    /// </summary>
    /// <returns>The number of dead letters that this call deleted.</returns>
    public Task<long> DeleteAllDeadLettersAsync(CancellationToken cancellationToken = default) =>
        _administration.ChangeAllAsync(_administration.DeleteAsync, cancellationToken);

    /// <summary>Returns the part of a new job's key that precedes its id.</summary>
    private string NewJobPrefix(TimeSpan delay) =>
        Checked(delay) == TimeSpan.Zero ? _table.ReadyKey(id: "") : _table.WaitingKey(id: "", delay, attempts: 0);

    private static TimeSpan Checked(TimeSpan delay) => delay >= TimeSpan.Zero ? delay
        : throw new KvInvalidArgumentException($"The delay is {delay}; it must not be negative.");
}
