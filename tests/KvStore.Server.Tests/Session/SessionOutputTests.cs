using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Session;
using KvStore.StateMachine.Commands;

namespace KvStore.Server.Tests.Session;

/// <summary>
/// Tests that a session buffers only a limited number of bytes of responses that its client has not read, whatever the
/// client requests.
/// </summary>
public sealed class SessionOutputTests
{
    private readonly SlowClient _client = new();
    private readonly SessionOutput _output;

    public SessionOutputTests() => _output = new SessionOutput(_client);

    [Fact]
    public async Task There_is_no_room_while_a_client_leaves_4_MiB_untaken_and_room_again_when_it_takes_some()
    {
        Fill();
        var room = _output.RoomAsync(CancellationToken.None);
        Assert.False(room.IsCompleted);
        _client.TakeAll();
        await room;
        Assert.True(_output.HasRoom);
        Assert.True(_output.RoomAsync(CancellationToken.None).IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Room_is_kept_for_64_KiB_of_each_piece_that_is_being_made()
    {
        for (var piece = 0; piece < 64; piece++) Assert.True(_output.TryReserve());
        Assert.False(_output.TryReserve());
        var room = _output.RoomAsync(CancellationToken.None);
        Assert.False(room.IsCompleted);
        _output.EndReservation();
        await room;
        Assert.True(_output.TryReserve());
    }

    [Fact]
    public async Task A_broken_stream_lets_those_go_who_wait_for_room()
    {
        Fill();
        var room = _output.RoomAsync(CancellationToken.None);
        _client.Break();
        await room;
        await _output.DrainedAsync();
    }

    [Fact]
    public async Task Waiting_for_room_can_be_given_up()
    {
        Fill();
        using var source = new CancellationTokenSource();
        var room = _output.RoomAsync(source.Token);
        await source.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => room);
    }

    [Fact]
    public async Task A_refusal_of_many_operations_goes_out_in_pieces_and_names_each_once()
    {
        var ids = Enumerable.Range(1, 50_000).Select(i => (ulong)i).ToArray();
        _client.TakeAll();
        _output.Opened();
        _output.Refuse(ids, new NodeError(NodeErrorCode.InvalidArgument, "no"));
        await _output.DrainedAsync();
        Assert.All(_client.Messages, message => Assert.InRange(message.Length, 1, (1 << 20) + (64 << 10)));
        Assert.Equal(ids,
            _client.Messages.SelectMany(message => SessionResponse.Parser.ParseFrom(message).Results).Select(
                result => result.Id));
    }

    [Fact]
    public void Held_answers_are_written_as_one_message_when_the_scope_ends()
    {
        _client.TakeAll();
        using (_output.Hold())
        {
            Answer(1, valueBytes: 100);
            Answer(2, valueBytes: 100);
            Assert.Empty(_client.Messages);
        }
        Answer(3, valueBytes: 100);
        Assert.Equal([[1, 2], [3]], IdsByMessage());
        Assert.True(_output.DrainedAsync().IsCompletedSuccessfully);
    }

    [Fact]
    public void Held_answers_are_written_as_soon_as_they_reach_16_KiB()
    {
        _client.TakeAll();
        using (_output.Hold())
        {
            for (ulong id = 1; id <= 3; id++) Answer(id, valueBytes: 8 << 10);
            Assert.Equal([[1, 2]], IdsByMessage());
        }
        Assert.Equal([[1, 2], [3]], IdsByMessage());
    }

    [Fact]
    public async Task Answers_that_are_held_during_a_write_follow_it()
    {
        Answer(1, valueBytes: 100);
        using (_output.Hold()) Answer(2, valueBytes: 100);
        Assert.Equal([[1]], IdsByMessage());
        _client.TakeAll();
        await _output.DrainedAsync();
        Assert.Equal([[1], [2]], IdsByMessage());
    }

    [Fact]
    public void A_hold_that_ends_early_delays_no_further_answer()
    {
        _client.TakeAll();
        using var hold = _output.Hold();
        Answer(1, valueBytes: 100);
        _output.EndHold();
        Answer(2, valueBytes: 100);
        Assert.Equal([[1], [2]], IdsByMessage());
    }

    [Fact]
    public async Task The_results_of_several_batches_of_writes_are_written_as_one_message_by_the_flush()
    {
        _client.TakeAll();
        for (ulong id = 1; id <= 300; id++) BufferPut(id);
        var drained = _output.DrainedAsync();
        Assert.False(drained.IsCompleted);
        Assert.Empty(_client.Messages);
        _output.Flush();
        await drained;
        Assert.Equal(Enumerable.Range(1, 300).Select(id => (ulong)id), Assert.Single(IdsByMessage()));
    }

    [Fact]
    public async Task A_write_takes_the_buffered_results_along_and_later_results_start_a_new_message()
    {
        _client.TakeAll();
        BufferPut(1);
        Answer(2, valueBytes: 100);
        BufferPut(3);
        _output.Flush();
        await _output.DrainedAsync();
        Assert.Equal([[1, 2], [3]], IdsByMessage());
    }

    [Fact]
    public async Task Buffered_results_count_against_the_limit_and_are_dropped_when_the_stream_breaks()
    {
        for (ulong id = 1; _output.HasRoom; id++)
        {
            Assert.InRange(id, 1ul, 1ul << 20);
            BufferPut(id);
        }
        _client.Break();
        _output.Flush();
        await _output.DrainedAsync();
        BufferPut(1);
        _output.Flush();
        Assert.True(_output.HasRoom);
        Assert.InRange(Assert.Single(_client.Messages).Length, 1, 1 << 20);
    }

    private void BufferPut(ulong id)
    {
        _output.Opened();
        _output.Buffer([id], [OperationKind.Put], [new CommandResult(CommandStatus.Ok, new(id))]);
    }

    private ulong[][] IdsByMessage() =>
    [
        .. _client.Messages.Select(
            message => SessionResponse.Parser.ParseFrom(message).Results.Select(result => result.Id).ToArray()),
    ];

    private void Fill()
    {
        for (ulong id = 1; _output.HasRoom; id++)
        {
            Assert.InRange(id, 1ul, 100ul);
            Answer(id, valueBytes: 64 << 10);
        }
    }

    private void Answer(ulong id, int valueBytes)
    {
        var value = new KeyValue { Value = Google.Protobuf.ByteString.CopyFrom(new byte[valueBytes]) };
        var piece = new ResultBuffer(1);
        piece.Write(new OperationResult { Id = id, Get = new GetResponse { Kv = value } });
        _output.Opened();
        _output.PostAndWrite(piece);
    }

    /// <summary>Accepts no message until the test allows it.</summary>
    private sealed class SlowClient : IServerStreamWriter<RawResponse>
    {
        private readonly TaskCompletionSource _takes = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public List<byte[]> Messages { get; } = [];

        public WriteOptions? WriteOptions { get; set; }

        public void TakeAll() => _takes.SetResult();

        public void Break() => _takes.SetException(new IOException("the client has gone"));

        public async Task WriteAsync(RawResponse message)
        {
            Messages.Add([.. message.Pieces.SelectMany(piece => piece.Written.ToArray())]);
            message.Pieces.Clear();
            await _takes.Task;
        }

        public Task WriteAsync(RawResponse message, CancellationToken cancellationToken) => WriteAsync(message);
    }
}
