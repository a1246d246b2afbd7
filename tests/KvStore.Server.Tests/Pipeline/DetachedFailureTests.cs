using System.Buffers;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Node.Writes;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Grpc;
using KvStore.Server.Leases;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.Server.Watches;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Makes a request's code throw where no handler awaits it: on workers, timers and work items.</summary>
public sealed class DetachedFailureTests(ReportingNode node) : IClassFixture<ReportingNode>
{
    [Fact]
    public async Task A_read_that_throws_on_the_apply_worker_fails_alone() =>
        node.AssertInternal(await ErrorOfAsync(InspectAsync(node.Node, new InjectedException())), false);

    [Fact]
    public async Task A_broken_invariant_on_the_apply_worker_stops_the_node()
    {
        var home = new SingleNode();
        await home.InitializeAsync();
        var (broken, own) = (new InvariantViolationException("injected"), home.Server.Node!);
        _ = InspectAsync(own, broken);
        await Patiently.UntilAsync(() => own.Failure == broken, "the node stops");
        await home.CrashAsync();
        await home.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_write_that_cannot_be_planned_releases_its_space_in_the_queue(bool usesTurn)
    {
        // One command whose transaction is not well-formed.
        var commands = new StateMachine.Protos.Commands.RangeCommands
        {
            Commands = { new StateMachine.Protos.Commands.Command { Transaction = new() { Turn = 1 } } },
        };
        var bytes = Google.Protobuf.MessageExtensions.ToByteArray(commands);
        bytes[^1] = 0xFF;
        var write = CallTasks.AskAsync(done => node.Node.Writes.Propose(
            new InternalWrite((_, result, error) => done(default, result, error))
            {
                Commands = new(bytes, node.Route, default, 1) { AcrossRanges = true, UsesTurn = usesTurn },
                Deadline = new MonotonicTime(long.MaxValue),
            }));
        node.AssertInternal(node.NewContext().Report(await ErrorOfAsync(write)), outcomeUnknown: usesTurn);
        await Patiently.UntilAsync(async () => await node.Node.Reads.InspectAsync(
            node.Node.Map!.Find(node.Route.Range)!.Group, ReadConsistency.Linearizable,
            (_, replica) => replica.QueuedBytes == 0, CancellationToken.None), "the queue is empty");
    }

    [Fact]
    public async Task A_query_of_a_group_that_throws_is_answered()
    {
        var query = CallTasks.AskAsync(done =>
            node.Node.Calls.Query(GroupId.Meta, new(), new MonotonicTime(long.MaxValue), done));
        node.AssertInternal(await ErrorOfAsync(query), outcomeUnknown: false);
    }

    [Fact]
    public void A_refusal_that_lacks_its_arguments_keeps_its_status()
    {
        var withoutArguments = RefusalEncoding.Encode(new(RefusalCode.UniqueViolation), uint.MaxValue);
        var result = new CommandResult(CommandStatus.FailedPrecondition, default) { Response = withoutArguments };
        var error = CommandResponses.ErrorOf(result)!;
        Assert.Equal((NodeErrorCode.FailedPrecondition, false), (error.Code, error.OutcomeUnknown));
    }

    [Fact]
    public async Task A_result_of_a_session_that_cannot_be_formatted_fails_its_operation_alone()
    {
        var result = new CommandResult(CommandStatus.Ok, default) { Response = [0xFF] };
        var results = await AnswerAsync(output =>
            output.Buffer([1, 2], [OperationKind.Transaction, OperationKind.Put], [result, result]));
        node.AssertInternal(results[0].Error, outcomeUnknown: true);
        Assert.NotNull(results[1].Put);
    }

    [Fact]
    public async Task An_error_of_a_session_that_cannot_be_formatted_is_replaced()
    {
        using var key = new UnreadableKey();
        var error = NodeError.Stopping with { Range = new(default, 1, default, default, key.Memory, default) };
        var results = await AnswerAsync(output => output.Refuse([1], error));
        node.AssertInternal(results.Single().Error, outcomeUnknown: false);
    }

    [Fact]
    public void An_error_of_a_call_that_cannot_be_formatted_is_replaced()
    {
        using var key = new UnreadableKey();
        var error = NodeError.Stopping with { Range = new(default, 1, default, default, key.Memory, default) };
        var sent = ErrorMetadata.Of(new NodeException(error), node.NewContext(), ErrorMetadata.ClientBytesMax)!;
        node.AssertInternal(Errors.Of(sent), outcomeUnknown: false);
    }

    [Fact]
    public async Task A_result_of_a_session_that_cannot_be_charged_is_still_sent()
    {
        var results = await AnswerAsync(
            output => output.Buffer([1], [OperationKind.Put], [new CommandResult(CommandStatus.Ok, default)]),
            charge: _ => throw new InjectedException());
        Assert.NotNull(results.Single().Put);
        node.AssertReported();
    }

    [Fact]
    public async Task A_session_whose_responses_cannot_be_written_is_ended()
    {
        using var call = new CancellableCall(node.NewContext());
        var output = new SessionOutput(Pipe<RawResponse>.Broken()) { Context = call };
        output.Opened();
        output.Refuse([1], NodeError.Stopping);
        await output.DrainedAsync().WaitAsync(Patiently.Limit);
        node.AssertInternal(call.EndedBy, outcomeUnknown: true);
    }

    [Fact]
    public async Task A_watch_that_cannot_be_opened_is_ended_alone()
    {
        var (requests, responses) = (new Pipe<WatchRequest>(), new Pipe<WatchResponse>());
        var stream = new WatchService(node.Node.Watches, ranges: null!, Patiently.Limit, _ => null)
            .Watch(requests, responses, node.NewContext());
        await requests.WriteAsync(new() { Create = new() { WatchId = 1 } });
        node.AssertInternal((await responses.NextAsync()).Updates.Single().Ended.Error, outcomeUnknown: false);
        requests.Close();
        await stream.WaitAsync(Patiently.Limit);
    }

    [Fact]
    public async Task A_stream_of_watches_whose_updates_cannot_be_written_is_ended()
    {
        var requests = new Pipe<WatchRequest>();
        var stream = new WatchService(node.Node.Watches, new RangeResolver(node.Node), Patiently.Limit, _ => null)
            .Watch(requests, Pipe<WatchResponse>.Broken(), node.NewContext());
        await requests.WriteAsync(new() { Create = new() { WatchId = 1 } });
        node.AssertInternal(node.NewContext().Report(await ErrorOfAsync(stream)), outcomeUnknown: false);
        await Patiently.UntilAsync(() => node.Node.Watches.Count == 0, "the watch is closed");
    }

    [Fact]
    public async Task A_renewal_that_throws_is_answered()
    {
        var (requests, responses) = (new Pipe<LeaseKeepAliveRequest>(), new Pipe<LeaseKeepAliveResponse>());
        var stream = new LeaseKeepAliveStream(null!, null!, responses, null!, node.NewContext())
            .RunAsync(requests, CancellationToken.None);
        await requests.WriteAsync(new() { Id = 7, Leases = { 1 } });
        var response = await responses.NextAsync();
        Assert.Equal(7ul, response.Id);
        node.AssertInternal(response.Error, outcomeUnknown: true);
        requests.Close();
        await stream.WaitAsync(Patiently.Limit);
    }

    [Fact]
    public async Task A_running_call_whose_permission_cannot_be_checked_is_ended()
    {
        using var running = new RunningCalls(node.Node.Users, TimeProvider.System);
        using var call = new CancellableCall(node.NewContext());
        using var check = running.Register(Caller.Unidentified, () => throw new InjectedException(), call.End);
        await Patiently.FiredAsync(call.CancellationToken);
        node.AssertInternal(call.Report(call.EndedBy!), outcomeUnknown: false);
    }

    [Fact]
    public async Task Work_for_forwarded_calls_that_throws_is_reported()
    {
        var reported = new TaskCompletionSource();
        node.Failures.Reported += _ => reported.TrySetResult();
        node.Node.Forwarder.Host!.Defer(() => throw new InjectedException());
        await reported.Task.WaitAsync(Patiently.Limit);
        node.AssertReported();
    }

    private static Task<int> InspectAsync(KvNode node, Exception thrown) => node.Reads.InspectAsync<int>(GroupId.Meta,
        ReadConsistency.Linearizable, (_, _) => throw thrown, CancellationToken.None).AsTask();

    private static async Task<NodeError> ErrorOfAsync(Task call) =>
        (await Assert.ThrowsAsync<NodeException>(() => call.WaitAsync(Patiently.Limit))).Error;

    private async Task<IList<OperationResult>> AnswerAsync(Action<SessionOutput> answer, Action<int>? charge = null)
    {
        using var call = new CancellableCall(node.NewContext());
        var client = new Pipe<RawResponse> { Copy = TakePieces };
        var output = new SessionOutput(client, charge) { Context = call };
        output.Opened();
        answer(output);
        output.Flush();
        return SessionResponse.Parser.ParseFrom((await client.NextAsync()).Pieces.Single().Written).Results;

        static RawResponse TakePieces(RawResponse response)
        {
            var copy = new RawResponse();
            copy.Pieces.AddRange(response.Pieces);
            response.Pieces.Clear();
            return copy;
        }
    }

    private sealed class UnreadableKey : MemoryManager<byte>
    {
        public override Memory<byte> Memory => CreateMemory(1);

        public override Span<byte> GetSpan() => throw new InjectedException();

        public override MemoryHandle Pin(int elementIndex = 0) => throw new InjectedException();

        public override void Unpin() { }

        protected override void Dispose(bool disposing) { }
    }

    private sealed class Pipe<T> : IAsyncStreamReader<T>, IServerStreamWriter<T>
    {
        private readonly Channel<T> _messages = Channel.CreateUnbounded<T>();

        public Func<T, T> Copy { get; init; } = message => message;

        public T Current { get; private set; } = default!;

        public WriteOptions? WriteOptions { get; set; }

        public static Pipe<T> Broken() => new() { Copy = _ => throw new InjectedException() };

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (!await _messages.Reader.WaitToReadAsync(cancellationToken)) return false;
            Current = await _messages.Reader.ReadAsync(cancellationToken);
            return true;
        }

        public Task<T> NextAsync() => _messages.Reader.ReadAsync().AsTask().WaitAsync(Patiently.Limit);

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(T message, CancellationToken cancellationToken) =>
            _messages.Writer.WriteAsync(Copy(message), cancellationToken).AsTask();

        public void Close() => _messages.Writer.Complete();
    }
}
