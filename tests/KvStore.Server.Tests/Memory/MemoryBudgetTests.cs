using KvStore.Node;
using KvStore.Node.Memory;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Http;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Session;
using KvStore.Server.Tests.Pipeline;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Tests.Memory;

/// <summary>Tests a memory budget of 32 MiB, which has room for responses of 4 MiB and requests of 1.3 MiB.</summary>
public sealed class MemoryBudgetTests : ITimeSource
{
    private const int Mebibyte = 1 << 20;

    private readonly MemoryPressure _pressure = new(new NodeId(1));
    private readonly MemoryBudget _budget;
    private readonly List<string> _aborted = [];

    public MemoryBudgetTests() => _budget = new MemoryBudget(MemoryPlan.For(32 * Mebibyte), _pressure, this);

    public MonotonicTime Now { get; private set; } = new(1);

    [Fact]
    public async Task Large_responses_wait_in_order_while_small_ones_pass()
    {
        var first = Call("first");
        Assert.True(first.Response.TryHold(3 * Mebibyte));
        using var impatient = new CancellationTokenSource();
        var oversized = Call("oversized").Response.HoldAsync(9 * Mebibyte, impatient.Token);
        var last = Call("last").Response;
        var waiting = last.HoldAsync(Mebibyte, CancellationToken.None);
        Assert.Equal(0, last.Bytes);
        Assert.True(Call("small").Response.TryHold(100 << 10));

        await impatient.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => oversized);
        await waiting;
        first.Complete();
        first.Response.Transfer(Mebibyte);

        Assert.Equal(2 * (Mebibyte + (100 << 10)), _pressure.CallBytes);
    }

    [Fact]
    public async Task A_server_sent_event_is_serialized_only_when_it_has_room()
    {
        var other = Call("other");
        Assert.True(other.Response.TryHold(4 * Mebibyte));
        var http = new DefaultHttpContext();
        var request = HttpExchange.Of(http);
        request.Memory = new CallMemory(_budget, request, isGrpc: false);
        var backend = new HttpBackend(null!, null!, null!, null!, null!, null!, CancellationToken.None);
        using var call = new HttpCall(request, new RequestContext(request, FakeRequest.Route),
            new RequestTarget(RequestTarget.Root), backend, 0);
        var isSerialized = false;

        var sending = EventStream.SendAsync(call, "change", null, _ => isSerialized = true, Mebibyte);
        Assert.Equal((false, Mebibyte), (isSerialized, _pressure.UnsentBytes));
        other.Complete();
        await sending;
        Assert.Equal((true, 0, 0), (isSerialized, _pressure.UnsentBytes, _pressure.CallBytes));
    }

    [Fact]
    public async Task A_slow_client_is_disconnected_only_when_others_need_its_memory()
    {
        Call("stalled").Response.Transfer(2 * Mebibyte);
        Call("waiting for a lock").Response.Keep(Mebibyte);
        Now += TimeSpan.FromHours(1);
        Call("recent").Response.Transfer(Mebibyte);
        _budget.RevokeOverdue();
        Assert.Empty(_aborted);

        await Call("next").Response.HoldAsync(3 * Mebibyte, CancellationToken.None);

        Assert.Equal(["stalled"], _aborted);
    }

    [Fact]
    public async Task A_slow_client_is_disconnected_before_the_node_has_to_refuse_writes()
    {
        Call("stalled").Response.Transfer(2 * Mebibyte);
        Now += TimeSpan.FromHours(1);

        _pressure.Level = MemoryLevel.Tight;

        await Patiently.UntilAsync(() => _pressure.CallBytes == 0, "the memory is released");
        Assert.Equal(["stalled"], _aborted);
    }

    [Fact]
    public void Connections_keep_only_a_limited_number_of_unused_buffers()
    {
        using var pool = new ConnectionBufferPool(keptBytesMax: 2 * 4096);
        var burst = Enumerable.Range(0, 10).Select(_ => pool.Rent()).ToList();
        burst.ForEach(buffer => buffer.Dispose());

        Assert.Equal(2, Enumerable.Range(0, 10).Count(_ => burst.Contains(pool.Rent())));
    }

    [Fact]
    public async Task Writes_wait_while_their_earlier_results_overdraw_the_budget()
    {
        var reader = Call("reader");
        reader.Response.Transfer(6 * Mebibyte);
        var write = Call("writer").RepaidAsync(CancellationToken.None);
        Assert.False(write.IsCompleted);

        reader.Complete();

        await write;
    }

    [Fact]
    public void Messages_have_no_room_while_streams_and_data_fill_the_parent_budget()
    {
        var plan = MemoryPlan.For(512 * Mebibyte);
        var pressure = new MemoryPressure(new NodeId(1)) { Clients = new(plan) { NodeBytes = 100 * Mebibyte } };
        var call = new CallMemory(new MemoryBudget(plan, pressure, this), request: null);
        Assert.True(pressure.Clients.TryAdd(ClientMemoryKind.HttpStreams, 190 * Mebibyte));
        Assert.True(call.Response.TryHold(4 * Mebibyte));

        Assert.False(call.NewResponse().TryHold(4 * Mebibyte));

        pressure.Clients.NodeBytes = 0;
        Assert.True(call.NewResponse().TryHold(4 * Mebibyte));
    }

    [Fact]
    public void A_session_queues_little_while_others_fill_the_budget()
    {
        var reader = Call("reader");
        reader.Response.Transfer(3 * Mebibyte);
        var session = new SessionOutput(writer: null!) { Call = Call("session") };

        Assert.Equal(4, Enumerable.Range(0, 64).Count(_ => session.TryReserve()));

        reader.Complete();
        Assert.True(session.TryReserve());
    }

    [Fact]
    public async Task Waiting_requests_cannot_fill_the_window_of_their_connection()
    {
        var admitted = Call("a").NewRequest();
        Assert.True(admitted.TryHold(Mebibyte));
        Task[] waiting = [ReceiveAsync("a"), ReceiveAsync("a"), ReceiveAsync("b")];

        var refusal = await Assert.ThrowsAsync<NodeException>(() => ReceiveAsync("a"));

        Assert.Equal(NodeErrorCode.ResourceExhausted, refusal.Error.Code);
        admitted.Release();
        await Task.WhenAll(waiting);

        async Task ReceiveAsync(string connection)
        {
            var request = Call(connection).NewRequest();
            await request.HoldAsync(Mebibyte, CancellationToken.None);
            request.Release();
        }
    }

    private CallMemory Call(string connection) =>
        new(_budget, new FakeRequest(connection, () => _aborted.Add(connection)));
}
