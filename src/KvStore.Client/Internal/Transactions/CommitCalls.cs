using Google.Protobuf;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>The calls that commit buffered writes and reserve keys.</summary>
internal sealed class CommitCalls(KvKeyspace keyspace, TimeSpan timeout, CancellationToken cancellationToken)
{
    private const int ConflictsBeforeReservation = 3;

    /// <summary>
    /// Whether the keys of the previous attempt are reserved for the attempt with this number. A reservation guarantees
    /// progress, but it costs consensus rounds and blocks other writers, so it is the last resort.
    /// </summary>
    public static bool Reserves(int attempt) => attempt > ConflictsBeforeReservation;

    /// <summary>Applies the writes if the reads are still valid. Without writes, it only validates.</summary>
    /// <returns>False if there was a conflict, or if a standby has taken over since the reads.</returns>
    public async Task<bool> CommitAsync(ReadSet reads, WriteBuffer? writes, KvFence? fence, ByteString reservation,
        LeaderTurn? turn = null)
    {
        var conditions = reads.ToConditions();
        // The commit is routed by its first key. Put the contended key first, so that the commit reaches the leader
        // that has granted this client the turn to update that key.
        if (turn is not null)
            conditions = conditions.OrderBy(each => !each.Condition.Key.Span.SequenceEqual(turn.Key.Span));
        var transaction = keyspace.Transaction().AcrossRanges().When(conditions)
            .Then(writes?.ToOperations(keyspace.Limits) ?? []).TakingOver(reservation).InTurn(turn?.Id ?? 0);
        if (transaction.IsEmpty) return true;
        var commit = new KvWriteOptions
        {
            Timeout = timeout, Fence = fence, ClusterId = reads.ClusterId,
            Priority = reservation.IsEmpty && turn is null ? SendPriority.Commit : SendPriority.BlockingCommit,
        };
        try
        {
            return (await transaction.CommitAsync(commit, cancellationToken).ConfigureAwait(false)).Succeeded;
        }
        catch (KvException e)
            when (!e.OutcomeUnknown && reads.ClusterId != keyspace.Client.Dispatcher.Topology.Current.ClusterId)
        {
            return false;
        }
    }

    /// <summary>
    /// Reserves the keys, which blocks other writers. The nodes grant reservations in order of arrival.
    /// </summary>
    /// <param name="keys">The keys and intervals.</param>
    /// <param name="attempt">The number of the next attempt, which sets the pause after a failure.</param>
    /// <returns>The reservation, or an empty string if the next attempt has to run without one.</returns>
    public async Task<ByteString> ReserveAsync(IEnumerable<KvRange> keys, int attempt)
    {
        if (KeyIntervals.Union(keys) is not { Count: > 0 } intervals) return ByteString.Empty;
        var (client, conflicts) = (keyspace.Client, attempt - 1);
        var request = new ReserveKeysRequest { Keyspace = keyspace.Name };
        request.Intervals.AddRange(intervals.Select(KeyIntervals.ToMessage));
        try
        {
            var response = await new RetryingCalls(client).CallForKeyAsync("reserve_keys", keyspace.Name,
                intervals[0].Start, timeout,
                (invoker, call) => new Kv.KvClient(invoker).ReserveKeysAsync(request, call).ResponseAsync,
                cancellationToken, attemptMax: timeout).ConfigureAwait(false);
            return response.Reservation;
        }
        catch (KvException e)
        {
            // Log the failure and continue without a reservation, which isolation does not depend on. If the cause
            // persists, the next read or commit reports it.
            Log.NotReserved(client.Dispatcher.Log, conflicts, e.Message);
            await Task.Delay(client.Dispatcher.Pause(conflicts - ConflictsBeforeReservation),
                client.Options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return ByteString.Empty;
        }
    }
}
