using System.Buffers;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Server.Peers;
using KvStore.Tests;

namespace KvStore.Server.Tests.Parsers;

public sealed class PeerFrameMutationTests
{
    private static readonly PeerFrame Frame = new()
    {
        WalBatch = 7,
        Messages =
        {
            FrameCodec.Encode(new GroupId(3), new RaftMessage
            {
                Kind = MessageKind.AppendEntries, From = new ReplicaId(1), To = new ReplicaId(2), Term = new Term(4),
                Index = new LogIndex(8),
                Entries =
                [
                    new Entry(new Term(4), new LogIndex(9), EntryKind.Normal, "first"u8.ToArray()),
                    new Entry(new Term(4), new LogIndex(10), EntryKind.Normal, "second"u8.ToArray()),
                ],
            }),
            FrameCodec.Encode(new GroupId(3), new RaftMessage
            {
                Kind = MessageKind.InstallSnapshot, From = new ReplicaId(1), To = new ReplicaId(2), Term = new Term(4),
                Configuration = new KvStore.Raft.Configuration(
                    [new ReplicaId(1), new ReplicaId(2)], [new ReplicaId(3)], [new ReplicaId(4)], [new ReplicaId(3)]),
            }),
        },
    };

    [Fact]
    public void A_mutated_stream_delivers_only_frames_that_were_sent()
    {
        var sent = Frame.ToByteArray();
        var encoded = PeerFraming.Encode(Frame);
        byte[] stream = [.. encoded, .. encoded];
        ArrayPool<byte>.Shared.Return(encoded.Array!);

        // The reader takes its bytes from the stream, so the socket is never connected.
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        var mutations = new Mutations(stream) { Count = 300, AllocatedBytesMax = 1 << 20 };
        var refused = mutations.Check(
            input =>
            {
                var reader = new FrameReader(socket, new MemoryStream(input));
                // Eight zero bytes are a valid frame without content.
                while (reader.TryRead(out var body)) Assert.True(body.IsEmpty || body.SequenceEqual(sent));
            },
            error => error is InvalidDataException);
        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void The_reader_allocates_only_for_bytes_that_have_arrived()
    {
        var entry = new LogEntry { Payload = ByteString.CopyFrom(new byte[3 << 20]) };
        var large = new PeerFrame { Messages = { new GroupMessage { Entries = { entry } } } };
        var (first, second) = (PeerFraming.Encode(Frame), PeerFraming.Encode(large));
        byte[] stream = [.. first, .. second, .. first];
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);

        var truncated = new FrameReader(socket, new MemoryStream(stream, first.Count, 100));
        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.False(truncated.TryRead(out _));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);

        var complete = new FrameReader(socket, new MemoryStream(stream));
        foreach (var sent in (PeerFrame[])[Frame, large, Frame])
            Assert.True(complete.TryRead(out var body) && body.SequenceEqual(sent.ToByteArray()));
    }

    [Fact]
    public void A_malformed_body_with_a_correct_checksum_is_refused_clearly()
    {
        var refused = new Mutations(Frame.ToByteArray()).Check(
            body =>
            {
                foreach (var message in PeerFrame.Parser.ParseFrom(body).Messages) FrameCodec.Decode(message);
            },
            error => error is InvalidProtocolBufferException or FormatException);
        Assert.NotEqual(0, refused);
    }
}
