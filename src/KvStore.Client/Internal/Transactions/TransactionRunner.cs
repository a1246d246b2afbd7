using System.Runtime.ExceptionServices;
using Google.Protobuf;
using KvStore.Client.Transactions;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>Runs a transaction's body until an attempt commits, or fails although its reads are valid.</summary>
/// <remarks>
/// Only a commit whose conditions failed runs the body again. When the answer to a commit is lost, the dispatcher
/// repeats the commit under its write id, so the writes apply at most once.
/// </remarks>
internal sealed class TransactionRunner(KvClient client, KvKeyspace keyspace, KvRunOptions options, TimeSpan timeout)
{
    private const int ConflictsBeforeReservation = 3;

    public async Task<T> RunAsync<T>(Func<IKvTransactionContext, Task<T>> body, CancellationToken cancellationToken)
    {
        await new ClusterVersionCheck(client).RequireAsync("RunAsync", timeout, cancellationToken)
            .ConfigureAwait(false);
        var reservation = ByteString.Empty;
        for (var number = 1; ; number++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var attempt = new TransactionAttempt(keyspace, number, timeout, cancellationToken);
            var (result, error) = await RunBodyAsync(body, attempt, cancellationToken).ConfigureAwait(false);
            if (error is null)
            {
                try
                {
                    if (await CommitAsync(attempt.Reads, attempt.Writes, reservation, cancellationToken)
                        .ConfigureAwait(false))
                        return result!;
                }
                catch (KvException e) when (MayResultFromStaleReads(e))
                {
                    error = ExceptionDispatchInfo.Capture(e);
                }
            }
            if (error is not null
                && await CommitAsync(attempt.Reads, null, reservation, cancellationToken).ConfigureAwait(false))
                error.Throw();
            if (number == options.MaxAttempts)
                throw new KvConflictException(
                    $"The transaction conflicted with other writes in every attempt ({number} in total), and nothing "
                    + $"was applied. Shorten its body, read fewer keys, or raise {nameof(KvRunOptions.MaxAttempts)}.");
            if (number >= ConflictsBeforeReservation)
                reservation = await ReserveAsync(attempt, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>An exception is held back, because it may result from reads that show different states.</summary>
    private static async Task<(T? Result, ExceptionDispatchInfo? Error)> RunBodyAsync<T>(
        Func<IKvTransactionContext, Task<T>> body, TransactionAttempt attempt, CancellationToken cancellationToken)
    {
        try
        {
            return (await body(attempt).ConfigureAwait(false), null);
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            return (default, ExceptionDispatchInfo.Capture(e));
        }
        finally
        {
            attempt.Close();
        }
    }

    /// <summary>A node refuses such writes before it evaluates the conditions.</summary>
    private static bool MayResultFromStaleReads(KvException refusal) => !refusal.OutcomeUnknown
        && refusal is KvInvalidArgumentException or KvPermissionDeniedException or KvLeaseNotFoundException;

    /// <summary>Applies the writes if the reads are still valid. Without writes, it only validates.</summary>
    /// <returns>False if there was a conflict.</returns>
    private async Task<bool> CommitAsync(ReadSet reads, WriteBuffer? writes, ByteString reservation,
        CancellationToken cancellationToken)
    {
        var transaction = keyspace.Transaction().AcrossRanges().When(reads.ToConditions())
            .Then(writes?.ToOperations() ?? []).TakingOver(reservation);
        if (transaction.IsEmpty) return true;
        var commit = new KvWriteOptions { Timeout = timeout, Fence = writes is null ? null : options.Fence };
        return (await transaction.CommitAsync(commit, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>Keeps other writers away from the keys of the last attempt, which the next one probably uses.</summary>
    /// <returns>The reservation, or an empty string if the next attempt has to run without one.</returns>
    private async Task<ByteString> ReserveAsync(TransactionAttempt last, CancellationToken cancellationToken)
    {
        var intervals = KeyIntervals.Union(last.Reads.Footprint.Concat(last.Writes.Footprint));
        var request = new ReserveKeysRequest { Keyspace = keyspace.Name };
        request.Intervals.AddRange(intervals.Select(KeyIntervals.ToMessage));
        try
        {
            var response = await new RepeatedCalls(client).CallForKeyAsync("reserve_keys", keyspace.Name,
                intervals[0].Start, timeout,
                (invoker, call) => new Kv.KvClient(invoker).ReserveKeysAsync(request, call).ResponseAsync,
                cancellationToken, attemptMax: timeout).ConfigureAwait(false);
            return response.Reservation;
        }
        catch (KvException e)
        {
            // Isolation does not depend on the reservation. If the cause persists, the next read or commit reports it.
            Log.NotReserved(client.Dispatcher.Log, last.Attempt, e.Message);
            await Task.Delay(client.Dispatcher.Pause(last.Attempt - ConflictsBeforeReservation),
                client.Options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return ByteString.Empty;
        }
    }
}
