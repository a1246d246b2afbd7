using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Batches;
using KvStore.Server.Methods;
using KvStore.Server.Overload;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.Server.Tests.Pipeline;

namespace KvStore.Server.Tests.Overload;

/// <summary>Checks which requests wait at a node that has reached its limit. The clock is paused.</summary>
public sealed class FullNodeTests : IDisposable
{
    private readonly ModelNode _node = new(capacity: 1);
    private readonly List<Permit> _running = [];

    public FullNodeTests()
    {
        while (_node.Controller.TryEnter(CallCost.Of(calls: 1, bytes: 0)) is { } permit) _running.Add(permit);
    }

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("", 0, false), InlineData("reserved", 0, true), InlineData("", 7, true)]
    public void Only_a_commit_with_a_reservation_or_a_turn_runs_at_once(string reservation, ulong turn, bool runs)
    {
        var commit = new TransactionRequest { Reservation = ByteString.CopyFromUtf8(reservation), Turn = turn };
        var batch = new Batch { Operations = { new Operation { Id = 1, Transaction = commit } } }.ToByteArray();

        Assert.Equal(runs, RunsAtOnce(commit, new FakeRequest()));
        Assert.Equal(runs, OpenSession().TryDecide(batch, BatchHeader.Read(batch)) is { Permit: not null });
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_forwarded_call_runs_at_once_only_if_a_node_has_sent_it(bool isFromNode)
    {
        var caller = new Caller(CallerKind.Certificate, "app", "10.0.0.1") { IsForwarded = isFromNode };

        Assert.Equal(isFromNode, RunsAtOnce(new(), new ForwardedOverTls { Caller = caller }));
    }

    [Fact]
    public void A_waiting_batch_is_admitted_when_one_part_of_a_running_request_has_finished()
    {
        var batch = new Batch { Operations = { new Operation { Id = 1, Put = new() } } }.ToByteArray();
        _running[0].Release(WorkOutcome.Unmeasured);
        _running[1].Release(WorkOutcome.Unmeasured);
        var divided = _node.Controller.TryEnter(CallCost.Of(calls: 2, bytes: 0))!;
        divided.Divide(parts: 2);
        var session = OpenSession();
        Assert.Null(session.TryDecide(batch, BatchHeader.Read(batch)));

        divided.Release(WorkOutcome.Served);

        Assert.NotNull(session.TryDecide(batch, BatchHeader.Read(batch))?.Permit);
    }

    [Theory]
    [InlineData(true, 64), InlineData(false, 1)]
    public void A_turn_admits_the_small_batches_that_have_arrived_meanwhile(bool haveArrived, int batchesPerTurn)
    {
        var batch = new Batch { Operations = { new Operation { Id = 1, Put = new() } } }.ToByteArray();
        var nextRequest = haveArrived ? Task.FromResult(true) : new TaskCompletionSource<bool>().Task;
        var session = OpenSession();
        Assert.Null(session.TryDecide(batch, BatchHeader.Read(batch)));

        _running[0].Release(WorkOutcome.Unmeasured);

        var admitted = 0;
        for (; session.TryDecide(batch, BatchHeader.Read(batch)) is { Permit: not null }; admitted++)
            _ = session.EndTurnIfIdle(nextRequest);
        Assert.Equal(batchesPerTurn, admitted);
    }

    [Fact]
    public void A_session_that_has_used_its_whole_turn_waits_behind_a_later_one()
    {
        var batch = new Batch { Operations = { new Operation { Id = 1, Put = new() } } }.ToByteArray();
        var (busy, modest) = (OpenSession(), OpenSession());
        Assert.Null(busy.TryDecide(batch, BatchHeader.Read(batch)));
        _running[0].Release(WorkOutcome.Unmeasured);
        while (busy.TryDecide(batch, BatchHeader.Read(batch))?.Permit is { } permit) _running.Add(permit);
        Assert.Null(modest.TryDecide(batch, BatchHeader.Read(batch)));

        foreach (var permit in _running.TakeLast(64)) permit.Release(WorkOutcome.Unmeasured);

        Assert.Equal((true, false), (busy.IsWaiting, modest.IsWaiting));
    }

    private BatchAdmission OpenSession() => new(_node.Controller, FakeRequest.ContextOf(FakeRequest.Route), _node);

    private bool RunsAtOnce(TransactionRequest transaction, IncomingRequest request)
    {
        var method = MethodTable.Of<TransactionRequest, TransactionResponse>();
        var handler = new AdmissionStage(_node.Controller)
            .Wrap<TransactionRequest, TransactionResponse>(method, _ => Task.FromResult<TransactionResponse?>(new()));
        return handler(new(new RequestContext(request, method), transaction)).IsCompletedSuccessfully;
    }

    private sealed class ForwardedOverTls : IncomingRequest
    {
        public override CancellationToken Aborted => CancellationToken.None;

        public override bool HasTls => true;

        public override string? Header(string name) => name == ForwardedHeader ? "1" : null;
    }
}
