using Google.Protobuf;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>The calls that commit buffered writes and reserve keys.</summary>
internal sealed class CommitCalls(KvKeyspace keyspace, TimeSpan timeout, CancellationToken cancellationToken)
{
    /// <summary>
    /// The number of conflicts after which a transaction reserves its keys before each further attempt, which blocks
    /// other writers of those keys.
    /// </summary>
    public const int ConflictsBeforeReservation = 3;

    /// <summary>Applies the writes if the reads are still valid. Without writes, it only validates.</summary>
    /// <returns>False if there was a conflict.</returns>
    public async Task<bool> CommitAsync(ReadSet reads, WriteBuffer? writes, KvFence? fence, ByteString reservation,
        LeaderTurn? turn = null)
    {
        var conditions = reads.ToConditions();
        // The commit is routed by its first key. Put the contended key first, so that the commit reaches the leader
        // that has granted this client the turn to update that key.
        if (turn is not null)
            conditions = conditions.OrderBy(each => !each.Message.Key.Span.SequenceEqual(turn.Key.Span));
        var transaction = keyspace.Transaction().AcrossRanges().When(conditions)
            .Then(writes?.ToOperations(keyspace.Limits) ?? []).TakingOver(reservation).InTurn(turn?.Id ?? 0);
        if (transaction.IsEmpty) return true;
        var commit = new KvWriteOptions { Timeout = timeout, Fence = fence };
        return (await transaction.CommitAsync(commit, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>
    /// Reserves the keys, which blocks other writers. The nodes grant reservations in order of arrival.
    /// </summary>
    /// <param name="intervals">Sorted and disjoint intervals, at least one.</param>
    /// <param name="conflicts">The number of conflicts so far, which sets the pause after a failure.</param>
    /// <returns>The reservation, or an empty string if the next attempt has to run without one.</returns>
    public async Task<ByteString> ReserveAsync(List<KvRange> intervals, int conflicts)
    {
        var client = keyspace.Client;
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
            await Task.Delay(client.Dispatcher.Pause(Math.Max(0, conflicts - ConflictsBeforeReservation)),
                client.Options.TimeProvider, cancellationToken).ConfigureAwait(false);
            return ByteString.Empty;
        }
    }

    /// <summary>
    /// Releases a reservation that no commit has consumed, by sending a transaction that writes nothing.
    /// </summary>
    /// <param name="reservation">The reservation.</param>
    /// <param name="key">One of the reserved keys.</param>
    public async Task ReleaseAsync(ByteString reservation, KvBytes key)
    {
        var reads = new ReadSet();
        reads.Add(key, null);
        try
        {
            await CommitAsync(reads, null, null, reservation).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            Log.ReservationLeft(keyspace.Client.Dispatcher.Log, e.Message);
        }
    }
}
