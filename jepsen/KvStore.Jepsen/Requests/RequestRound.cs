using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Requests.Generation;
using KvStore.Jepsen.Requests.Methods;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Requests;

/// <summary>Sends generated requests to one cluster, which is of no further use afterwards.</summary>
/// <param name="reservedPorts">The only ports that a request may name.</param>
internal sealed class RequestRound(ProcessCluster cluster, Sender sender, List<ApiMethod> methods,
    IReadOnlyList<int> reservedPorts, Findings findings, int seed, CancellationToken cancellationToken)
{
    private const int Callers = 24, CallsInTurnMin = 20, RecentKept = 2 * Callers;

    private static readonly TimeSpan SceneInterval = TimeSpan.FromSeconds(5), UsersTimeout = TimeSpan.FromMinutes(2);

    /// <summary>The time for which a write with an unknown outcome is expected to take effect late.</summary>
    private static readonly TimeSpan LateEffectTime = TimeSpan.FromSeconds(15);

    private readonly Harvest _harvest = new();
    private readonly Random _random = new(seed);
    private readonly ConcurrentQueue<Request> _recent = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private TimeSpan _settledAt;

    private bool IsUp => cluster.Nodes.All(node => node.IsRunning);

    public async Task RunAsync(TimeSpan time)
    {
        var ordinary = methods.FindAll(each => !each.IsDisruptive);
        var disruptive = methods.FindAll(each => each.IsDisruptive);
        if (cluster.TakesTls) await CreateUsersAsync();
        // These calls prepare a restore, and succeed only in an empty cluster.
        await CallInTurnAsync(methods.FindAll(each => each.Name.Split('/')[^1] is "StartAbove" or "PrepareRestore"),
            TimeSpan.Zero);
        await PrepareAsync(Scene.Data);
        await CallInTurnAsync(ordinary.FindAll(each => each.MayWrite), time * 0.1);
        await CallConcurrentlyAsync(ordinary, time * 0.6);
        await NodeChecks.ExpectIdleAsync(cluster, findings, cancellationToken);
        await CallInTurnAsync(ordinary.FindAll(each => each.MayWrite), time * 0.1);
        await CallInTurnAsync(disruptive, time * 0.05);
        await CallConcurrentlyAsync([.. ordinary, .. Enumerable.Repeat(disruptive, 5).SelectMany(all => all)],
            time * 0.15);
        await NodeChecks.ExpectIdleAsync(cluster, findings, cancellationToken);
        foreach (var node in cluster.Nodes.Where(node => !node.IsRunning))
            findings.Add($"node {node.Id}", $"it exited with code {node.ExitCode}", node.LogTail());
        if (!IsUp)
            foreach (var (n, request) in _recent.Index()) findings.Print($"Request {n + 1} before the exit: {request}");
        NodeChecks.ExpectCleanLogs(cluster, findings);
    }

    /// <summary>
    /// Yields single calls of a number of different methods, and then random sequences until the time is over. A
    /// sequence stays within one family, and passes on the fields of its calls, as in enqueue, take and complete.
    /// </summary>
    private IEnumerable<IEnumerable<Call>> Plan(List<ApiMethod> choices, int singleCalls, TimeSpan time)
    {
        // Each sequence has its own generator, so that its choices do not depend on the timing of other callers.
        var (random, end, once) = (new Random(_random.Next()), _clock.Elapsed + time, choices.Distinct().ToArray());
        var weighted = choices.SelectMany(method => Enumerable.Repeat(method, method.Weight)).ToList();
        var families = weighted.GroupBy(method => method.Family).ToDictionary(all => all.Key, all => all.ToList());
        random.Shuffle(once);
        once = [.. once.Take(singleCalls)];
        for (var i = 0; IsUp && (i < once.Length || _clock.Elapsed < end); i++)
            yield return i < once.Length ? Sequence(once[i], 1, new(random.Next()))
                : Sequence(random.Pick(weighted), random.Pick([1, 4, 12]), new(random.Next()));

        IEnumerable<Call> Sequence(ApiMethod method, int length, Random own)
        {
            for (Fields earlier = []; length-- > 0; method = own.Pick(families[method.Family]))
                yield return Generate(method, earlier, own);
        }
    }

    private async Task CallConcurrentlyAsync(List<ApiMethod> choices, TimeSpan time)
    {
        var calls = Parallel.ForEachAsync(Plan(choices, choices.Count, time),
            new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken },
            async (sequence, _) =>
            {
                foreach (var call in sequence) await call.SendAsync();
            });
        while (await Task.WhenAny(calls, Task.Delay(SceneInterval, CancellationToken.None)) != calls)
            await PrepareAsync(cluster.TakesTls ? Scene.Users.Concat(Scene.Data) : Scene.Data);
        await calls;
    }

    /// <summary>Makes one call at a time, and checks that a refused call changes nothing.</summary>
    private async Task CallInTurnAsync(List<ApiMethod> choices, TimeSpan time)
    {
        var state = await ClusterState.ReadAsync(CallAsNodeAsync);
        foreach (var call in Plan(choices, CallsInTurnMin, time).SelectMany(sequence => sequence))
        {
            // The cluster may be unable to serve the reads, as a standby is.
            if (state is null) return;
            // If an earlier call may explain the changes, the request must cause changes again when it is repeated.
            var attemptsLeft = _clock.Elapsed < _settledAt ? 2 : 1;
            while (true)
            {
                var (before, result) = (state, await call.SendAsync());
                state = await ClusterState.ReadAsync(CallAsNodeAsync);
                if (result.Outcome != Outcome.Refused || state is null) break;
                findings.RefusalsChecked++;
                var changes = state.ChangesSince(before!).FindAll(change => !IsJobNumbering(call.Method, change));
                if (changes is []) break;
                if (--attemptsLeft > 0) continue;
                findings.Add(call.Method.Name, $"a refused call changed the state: {result.Detail}",
                    $"{string.Join("\n    ", changes.Take(5))}\n    {call.Request}");
                break;
            }
        }
    }

    /// <summary>An HTTP transaction first draws numbers for its new jobs, which a refusal leaves unused.</summary>
    private static bool IsJobNumbering(ApiMethod method, string change) =>
        method is HttpRoute or BatchRoute && method.Name.Split('/')[^1] is "transactions" or "complete" or "batch"
        && change.Contains("/sequence ", StringComparison.Ordinal);

    private Call Generate(ApiMethod method, Fields earlier, Random random)
    {
        var draw = new Draw(random, _harvest, method.Family, reservedPorts, earlier);
        var (request, node) = (method.Generate(draw), random.Next(cluster.Nodes.Count));
        var identity = draw.OneIn(10) ? Identity.NoCertificate : Identity.Administrator;
        if (identity == Identity.NoCertificate && !draw.OneIn(5)
            && _harvest.Find("", Harvest.Bearer, random)?[Harvest.Bearer] is { } token)
            request.Headers.Add(("authorization", $"Bearer {Encoding.UTF8.GetString(token)}"));
        request.Headers.Add(("traceparent", Vocabulary.TraceParent));
        return new(method, request, async () =>
        {
            if (IsUp) _recent.Enqueue(request);
            if (_recent.Count > RecentKept) _recent.TryDequeue(out _);
            var (result, _, harvested) = await SendAsync(method, request, node, identity, draw.Used, random);
            foreach (var (term, value) in harvested.Where(field => Vocabulary.Identifies(field.Key)))
                earlier[term] = value;
            findings.Record(method, result);
            return result;
        });
    }

    /// <summary>Until a node knows that users exist, it closes the connections that have no certificate.</summary>
    private async Task CreateUsersAsync()
    {
        for (var node = 0; node < cluster.Nodes.Count && IsUp;)
        {
            if (await CallAsNodeAsync("Users/List", new ListUsersRequest(), node)
                is ListUsersResponse { Users.Count: > 0 })
                node++;
            else if (_clock.Elapsed < UsersTimeout) await PrepareAsync(Scene.Users);
            else throw new TimeoutException($"Node {node + 1} has no users after {UsersTimeout.TotalSeconds} s.");
        }
    }

    private async Task PrepareAsync(IEnumerable<(string Method, IMessage Request)> calls)
    {
        foreach (var (method, request) in calls) await CallAsNodeAsync(method, request);
    }

    /// <summary>Calls a method with a node's certificate, whose permissions no request can revoke.</summary>
    private Task<IMessage?> CallAsNodeAsync(string name, IMessage message) => CallAsNodeAsync(name, message, node: 0);

    private async Task<IMessage?> CallAsNodeAsync(string name, IMessage message, int node)
    {
        var method = (GrpcMethod)methods.Find(each => each.Name == name || each.Name == $"/kvstore.v1.{name}")!;
        var (fields, random) = (new Fields(), Random.Shared);
        ProtobufMessages.Collect(message, fields, random);
        var (_, response, _) =
            await SendAsync(method, method.RequestOf([message]), node, Identity.Node, fields, random);
        return method.MessagesOf(response).FirstOrDefault();
    }

    private async Task<(Result, Response, Fields Harvested)> SendAsync(ApiMethod method, Request request, int node,
        Identity identity, Fields sent, Random random)
    {
        var (response, received) = (await sender.SendAsync(request, node, identity, cancellationToken), new Fields());
        Result result;
        try
        {
            result = response.Fault is { } fault ? new(Outcome.Faulty, fault) : method.Read(response, received, random);
        }
        catch (Exception e) when (e is JsonException or IOException or InvalidOperationException)
        {
            result = new(Outcome.Faulty, $"the response is malformed: {e.Message}");
        }
        var harvested = result.Outcome == Outcome.Succeeded ? _harvest.Add(method.Family, sent, received) : [];
        // Once a node has exited, every call to it fails.
        if (result.Outcome == Outcome.Faulty && IsUp)
            findings.Add(method.Name, result.Detail, $"to node {node + 1} as {identity}: {request}");
        if (result.Outcome is Outcome.Unknown or Outcome.Faulty || method.IsStream)
            _settledAt = _clock.Elapsed + LateEffectTime;
        return (result, response, harvested);
    }

    private sealed record Call(ApiMethod Method, Request Request, Func<Task<Result>> SendAsync);
}
