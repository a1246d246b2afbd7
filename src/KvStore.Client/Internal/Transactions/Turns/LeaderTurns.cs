using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Asks a contended key's leader for permission to update the key next (a turn), before each commit of one
/// <see cref="TurnQueue"/>. Each request costs a round trip, so the queue asks only while other clients use the key
/// too. Not thread-safe.
/// </summary>
internal sealed class LeaderTurns(KvKeyspace keyspace, TimeProvider time)
{
    /// <summary>
    /// The queue stops asking the leader for permission to commit after this many consecutive requests have found no
    /// contention.
    /// </summary>
    private const int UncontendedTurnsMax = 8;

    /// <summary>
    /// How long to wait for the next heartbeat. A node sends one every 500 ms while the caller waits for its turn.
    /// </summary>
    private static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(2);

    private int _turnsLeft = UncontendedTurnsMax;

    public void Conflicted() => _turnsLeft = UncontendedTurnsMax;

    /// <summary>
    /// Waits for the leader's permission to update the key next. A failure is not retried, because the permission only
    /// reduces conflicts and the commit is correct without it.
    /// </summary>
    /// <param name="first">The queue entry of the first attempt in the commit.</param>
    /// <returns>The turn, or null if the commit must run without one.</returns>
    public async Task<LeaderTurn?> TakeAsync(Turn first)
    {
        var client = keyspace.Client;
        if (_turnsLeft == 0) return null;
        var request = new TakeTurnRequest { Keyspace = keyspace.Name, Key = ByteString.CopyFrom(first.Key.Span) };
        var calls = new RetryingCalls(client);
        var group = client.Dispatcher.Topology.Current.Find(keyspace.Name, first.Key.Span)?.Group.GroupId ?? 0;
        AsyncServerStreamingCall<TakeTurnResponse>? call = null;
        try
        {
            call = new Kv.KvClient(calls.InvokerTo(calls.AddressFor(group, attempt: 0)))
                .TakeTurn(request, deadline: Ambient.UtcNow + first.Run.Timeout);
            var grant = await ReadGrantAsync(call.ResponseStream).ConfigureAwait(false);
            _turnsLeft = grant.Contended ? UncontendedTurnsMax : _turnsLeft - 1;
            _ = ReadToEndAsync(call.ResponseStream);
            return new LeaderTurn(first.Key, grant.Turn, grant.Contended, call);
        }
        catch (Exception e) when (e is RpcException or InvalidOperationException or IOException
            or OperationCanceledException)
        {
            // Ignore the error and commit without the leader's permission. If the cause persists, the next read or
            // commit reports it.
            call?.Dispose();
            Log.NoTurn(client.Dispatcher.Log, e.Message);
            _turnsLeft = 0;
            return null;
        }
    }

    /// <summary>
    /// Reads the stream to its end, so that the call completes normally. Errors are ignored, because the turn is
    /// already granted.
    /// </summary>
    private static async Task ReadToEndAsync(IAsyncStreamReader<TakeTurnResponse> responses) =>
        await ((Task)responses.MoveNext(CancellationToken.None)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task<TakeTurnResponse> ReadGrantAsync(IAsyncStreamReader<TakeTurnResponse> responses)
    {
        while (true)
        {
            using var silence = new CancellationTokenSource(HeartbeatTimeout, time);
            if (!await responses.MoveNext(silence.Token).ConfigureAwait(false))
                throw new IOException("The node closed the call without granting a turn.");
            if (responses.Current.Turn != 0) return responses.Current;
        }
    }
}
