using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;

namespace KvStore.Simulation.Workloads;

/// <summary>
/// Sends requests that are so late or slow that their range moves in the meantime. Increments are retried seconds after
/// their first attempt, in sessions that may have expired in one group while they stay alive in another. Reads stall
/// between the range ownership check and the key lookup, as they would on a slow disk.
/// </summary>
internal sealed class LateRequests(SimulationRun run) : IWorkload
{
    private const int RequestsPerSession = 150;
    private const ulong SmallTableBytes = 512 << 10;
    private static readonly ByteString Padding = ByteString.CopyFromUtf8(new string(' ', LargeResults.SmallBytesMax));
    private static readonly string[] Keys = ["a-late", "e-late", "j-late", "o-late", "r-late", "y-late"];
    private static readonly TimeSpan SessionTimeToLive = TimeSpan.FromSeconds(1), AnswerTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StallMax = TimeSpan.FromMilliseconds(300);

    private readonly CounterCheck[] _counters = [.. Keys.Select(key => new CounterCheck(key, run.Findings))];
    private readonly long?[] _final = new long?[Keys.Length];
    private ulong _namedSessions;

    /// <summary>
    /// Whether the clients use named sessions, as idempotency keys do. The first write to a range opens such a session.
    /// </summary>
    public bool UsesNamedSessions { get; init; }

    /// <summary>
    /// Whether each counter's value is padded with spaces, so that the result of an increment exceeds
    /// <c>LargeResults.SmallBytesMax</c>. The session table, which keeps results for retries, is limited to 512 KiB in
    /// this mode. It soon fills up and has to replace the values in those results with digests.
    /// </summary>
    public bool HasLargeResults { get; init; }

    public string Name => HasLargeResults ? "large-results" : UsesNamedSessions ? "idempotency-keys" : "late-requests";

    public async Task RunAsync(SimulatedClient client)
    {
        while (!client.IsOver)
        {
            var favourite = client.Random.Pick(_counters);
            if (await OpenSessionAsync(client, favourite.Key) is { } session)
                await UseSessionAsync(client, session, favourite);
            await client.ThinkAsync();
        }
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        for (var i = 0; i < Keys.Length; i++)
            if (await client.ReadAsync(Keys[i], ReadConsistency.Quorum) is { } answer)
                _final[i] = NumberOf(answer.Value);
    }

    public void Finish()
    {
        for (var i = 0; i < Keys.Length; i++) _counters[i].Finish(_final[i]);
    }

    /// <summary>
    /// Sends requests in one session. Most go to the favourite counter, which keeps the session alive in that counter's
    /// group. The other counters are written only rarely.
    /// </summary>
    private async Task UseSessionAsync(SimulatedClient client, SessionId session, CounterCheck favourite)
    {
        List<CounterCheck> written = [];
        for (var left = RequestsPerSession; left > 0 && !client.IsOver; left--)
        {
            var counter = client.Random.Chance(80) ? favourite : client.Random.Pick(_counters);
            var choice = client.Random.Next(100);
            if (choice < 10) await ReadSlowlyAsync(client, counter);
            else if (choice < 40 && written.Count > 0)
            {
                var earlier = client.Random.Next(written.Count);
                await SendAsync(client, session, earlier + 1, written[earlier].Key);
            }
            else
            {
                written.Add(counter);
                var call = client.Time;
                if (await SendAsync(client, session, written.Count, counter.Key) is { } number)
                    counter.Incremented(call, client.Time, number);
                else counter.Unknown();
            }
            await run.Cluster.DelayAsync(client.Random.Between(TimeSpan.Zero, SessionTimeToLive / 20));
        }
    }

    private async Task<SessionId?> OpenSessionAsync(SimulatedClient client, string key)
    {
        if (run.RangeOf(key) is not { Group: var group }) return null;
        if (UsesNamedSessions && !HasLargeResults) return NextNamedSession();
        var open = new GroupCommand
        {
            OpenSession = new OpenSession { TimeToLiveUs = (ulong)SessionTimeToLive.TotalMicroseconds },
        };
        if (HasLargeResults) open.OpenSession.TableBytesMax = SmallTableBytes;
        var reply = await run.ClientNetwork.CallAsync<CommandResult>(client.Random.Pick(run.Cluster.Nodes), AnswerTime,
            (node, answer) => node.Node.Writes.Propose(group, open, ClientBatch.DeadlineOf(node, AnswerTime),
                CallRetry.UntilAnswered, (_, result, error) =>
                    answer(error is null ? Reply<CommandResult>.Of(result) : Reply<CommandResult>.Refused(error))));
        if (HasLargeResults) return NextNamedSession();
        return reply.IsAnswered ? new SessionId(group, (ulong)reply.Answer.Number) : null;
    }

    private SessionId NextNamedSession() => NamedSessions.IdOf(user: 0, 0, ++_namedSessions);

    private Command Increment(ByteString key)
    {
        if (!HasLargeResults) return new() { Increment = new() { Key = key, Delta = 1 } };
        var put = new TransactionPut { Key = key, Update = new() { Increment = new() { Delta = 1, Label = Padding } } };
        return new() { Transaction = new() { Success = { new TransactionOperation { Put = put } } } };
    }

    /// <summary>
    /// Sends one attempt of an increment. The request acknowledges no earlier result, so that every sequence number of
    /// the session can still be retried.
    /// </summary>
    private async Task<long?> SendAsync(SimulatedClient client, SessionId session, int sequence, string key)
    {
        var range = run.RangeOf(key)!;
        var commands = ClientBatch.Validated(new RangeCommands
        {
            Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch },
            SessionGroup = session.Group.Value, SessionIndex = session.Index, LowestAwaited = 1,
            Commands = { new Command(Increment(ByteString.CopyFromUtf8(key))) { Sequence = (ulong)sequence } },
        });
        var leader = run.Cluster.LeaderOf(range.Group) ?? client.Random.Pick(run.Cluster.Nodes);
        var reply = await run.ClientNetwork.CallAsync<CommandResult>(leader, AnswerTime, (node, answer) =>
            node.Node.Writes.Propose(new ClientBatch(answer, what => run.Findings.Report("answers", what))
            {
                Commands = commands, Deadline = ClientBatch.DeadlineOf(node, AnswerTime),
            }));
        if (!reply.IsAnswered) return null;
        run.OperationAnswered();
        run.SessionAnswers.Answered(session, (ulong)sequence, reply.Answer);
        if (reply.Answer.Status != CommandStatus.Ok) return null;
        return reply.Answer.Response is { } response
            ? TransactionResponse.Parser.ParseFrom(response).Results[0].Put.Update.Number : reply.Answer.Number;
    }

    private async Task ReadSlowlyAsync(SimulatedClient client, CounterCheck counter)
    {
        var call = client.Time;
        var reply = await client.CallAsync(leaderOf: null, ReadAtAsync);
        if (reply.IsAnswered) counter.Read(call, client.Time, reply.Answer);

        async Task<long> ReadAtAsync(VirtualNode node)
        {
            var range = run.RangeOf(counter.Key)!;
            return await node.Node.Reads.ReadRangeAsync(new RangeRoute(range.Id, range.Epoch), ReadConsistency.Follower,
                TimeSpan.Zero, (node.Life, Key: Encoding.UTF8.GetBytes(counter.Key)), async (owned, query) =>
                {
                    await run.Cluster.DelayAsync(client.Random.Between(TimeSpan.Zero, StallMax));
                    if (query.Life.HasEnded) throw new LifeEndedException();
                    return NumberOf(owned.Store.TryGet(query.Key, null, out var found)
                        ? Encoding.UTF8.GetString(found.Value.Span) : null);
                }, CancellationToken.None);
        }
    }

    private static long NumberOf(string? value) => value is null ? 0 : long.Parse(value, CultureInfo.InvariantCulture);
}
