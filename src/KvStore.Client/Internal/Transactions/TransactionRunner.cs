using System.Runtime.ExceptionServices;
using Google.Protobuf;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>
/// Retries a transaction's body until an attempt commits, or until an attempt with valid reads throws an exception.
/// </summary>
/// <remarks>
/// The body runs again only after an attempt that certainly wrote nothing. When the answer to a commit is lost, the
/// dispatcher repeats the commit under its write id, so the writes apply at most once. An attempt that has taken a
/// <see cref="Turn"/> leaves its commit to the <see cref="TurnQueue"/>.
/// </remarks>
internal sealed class TransactionRunner(RunSettings run)
{
    private readonly CommitCalls _calls = new(run.Keyspace, run.Timeout, run.Cancellation);
    private ByteString _reservation = ByteString.Empty;

    /// <summary>
    /// The place in a contended key's queue that was assigned to the next attempt after a conflict, or null.
    /// </summary>
    private Turn? _nextTurn;

    public async Task<T> RunAsync<T>(Func<IKvTransactionContext, Task<T>> body)
    {
        var client = run.Keyspace.Client;
        await AwaitClusterIdAsync(client).ConfigureAwait(false);
        Dictionary<KvBytes, ulong>? updated = null;
        KvBytes? selfConflict = null;
        for (var number = 1; ; number++)
        {
            run.Cancellation.ThrowIfCancellationRequested();
            if (_nextTurn is not null) await _nextTurn.WaitAsync(client.HotKeys.Time).ConfigureAwait(false);
            // An attempt with a reservation must not join a queue, because the queue's commit would wait for that
            // reservation.
            var hotKeys = _reservation.IsEmpty ? client.HotKeys : null;
            var attempt = new ClientTransactionAttempt(run, number, hotKeys, _nextTurn, updated);
            _nextTurn = null;
            var (result, error) = await RunBodyAsync(body, attempt).ConfigureAwait(false);
            if (await CommitAsync(attempt, error).ConfigureAwait(false)) return result!;
            // A body that writes a different key each time may be making progress, so it keeps all of its attempts.
            if (number == run.Options.MaxAttempts
                || (selfConflict is not null && attempt.SelfConflict == selfConflict))
                throw Conflict(attempt);
            selfConflict = attempt.SelfConflict;
            if (_nextTurn is not null) continue;
            updated = attempt.FindUpdatedKeys();
            if (CommitCalls.Reserves(number + 1))
                _reservation = await _calls.ReserveAsync(attempt.Footprint, number + 1).ConfigureAwait(false);
        }
    }

    /// <summary>An attempt must know the cluster that it reads, so that it cannot commit on a successor.</summary>
    private async ValueTask AwaitClusterIdAsync(KvClient client)
    {
        var dispatcher = client.Dispatcher;
        var deadline = dispatcher.DeadlineAfter(run.Timeout);

        for (var attempt = 0; dispatcher.Topology.Current.ClusterId.Length == 0; attempt++)
        {
            ObjectDisposedException.ThrowIf(client.IsDisposed, client);
            var failure = await dispatcher.Topology.RefreshAsync().WaitAsync(run.Cancellation).ConfigureAwait(false);
            if (failure is null) return;
            if (failure.IsFinal || dispatcher.Now >= deadline)
                throw FailureTranslation.ToException(failure, $"transaction: {failure.Message}", KvOutcome.NotApplied);
            await dispatcher.PauseAsync(attempt, failure, deadline, run.Cancellation).ConfigureAwait(false);
        }
    }

    private static KvConflictException Conflict(ClientTransactionAttempt last) => new(last.SelfConflict is { } key
        ? $"The transaction read the key {FailureTranslation.Show(key.Span)}, and its own body then wrote that key "
            + "through a client, which is the likely cause of its conflicts. Write the key through the transaction "
            + "instead. Nothing of the transaction was applied, but the writes through the client were."
        : $"The transaction conflicted with other writes in every attempt ({last.Attempt} in total), and nothing "
            + $"was applied. Shorten its body, read fewer keys, or raise {nameof(KvRunOptions.MaxAttempts)}.");

    /// <summary>
    /// Runs the body and captures any exception. The exception is not thrown until the reads are validated, because it
    /// may result from inconsistent reads.
    /// </summary>
    private async Task<(T? Result, ExceptionDispatchInfo? Error)> RunBodyAsync<T>(
        Func<IKvTransactionContext, Task<T>> body, ClientTransactionAttempt attempt)
    {
        // Early attempts are not watched, because a body may write through a client once, for example to create a key.
        if (CommitCalls.Reserves(attempt.Attempt + 1) || attempt.Attempt == run.Options.MaxAttempts)
            SelfConflicts.Watch(attempt);
        try
        {
            return (await body(attempt).ConfigureAwait(false), null);
        }
        catch (Exception e) when (e is not OperationCanceledException || !run.Cancellation.IsCancellationRequested)
        {
            return (default, ExceptionDispatchInfo.Capture(e));
        }
        finally
        {
            attempt.Close();
        }
    }

    /// <summary>Commits an attempt, or throws the exception of its body if its reads are valid.</summary>
    /// <returns>False if there was a conflict.</returns>
    private async Task<bool> CommitAsync(ClientTransactionAttempt attempt, ExceptionDispatchInfo? error)
    {
        bool isValid;
        try
        {
            isValid = await SendAsync(attempt, error is null ? attempt.Writes : null).ConfigureAwait(false);
        }
        catch (KvException e) when (error is null && MayResultFromStaleReads(e))
        {
            error = ExceptionDispatchInfo.Capture(
                e is KvPreconditionFailedException { Reason: KvErrorReason.UniqueViolation } duplicate
                    ? attempt.ConvertDuplicate?.Invoke(duplicate) ?? e : e);
            isValid = await _calls.CommitAsync(attempt.Reads, null, null, _reservation).ConfigureAwait(false);
        }
        if (isValid) error?.Throw();
        return isValid;
    }

    private async Task<bool> SendAsync(ClientTransactionAttempt attempt, WriteBuffer? writes)
    {
        if ((attempt.Turn ?? (writes is null ? null : attempt.TryQueueAdditions())) is { } turn)
        {
            run.Cancellation.ThrowIfCancellationRequested();
            turn.Finish(attempt, writes);
            await turn.WaitAsync(run.Keyspace.Client.HotKeys.Time).ConfigureAwait(false);
            (var outcome, _nextTurn) = await turn.Decided.WaitAsync(run.Cancellation).ConfigureAwait(false);
            if (outcome == TurnOutcome.Committed && writes is not null) SelfConflicts.Report(run.Keyspace, writes);
            if (outcome != TurnOutcome.Dismissed) return outcome == TurnOutcome.Committed;
            // The attempt has read uncommitted values, which a separate commit cannot validate, so it must be retried.
            if (attempt.HasReadUncommitted) return false;
        }
        return await _calls.CommitAsync(attempt.Reads, writes, writes is null ? null : run.Options.Fence, _reservation)
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Whether the node may have refused the writes only because the body computed them from stale reads. A node
    /// returns these errors before it evaluates the commit's conditions, so the caller must validate the reads
    /// separately.
    /// </summary>
    private static bool MayResultFromStaleReads(KvException refusal) => !refusal.OutcomeUnknown
        && refusal is KvInvalidArgumentException or KvPermissionDeniedException or KvLeaseNotFoundException
            or { Reason: KvErrorReason.UniqueViolation or KvErrorReason.NotIndexable };
}
