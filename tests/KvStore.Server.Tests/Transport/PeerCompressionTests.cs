using System.Buffers.Binary;
using System.Text;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Server.Peers;
using KvStore.Tests;

namespace KvStore.Server.Tests.Transport;

public sealed class PeerCompressionTests
{
    private static readonly byte[] Json = Encoding.UTF8.GetBytes(
        string.Concat(Enumerable.Range(0, 200).Select(i => $$"""{"order":{{i}},"state":"paid"}""")));

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void Frames_keep_their_order_and_are_compressed_only_if_the_peer_accepts_it(bool compresses, bool accepts)
    {
        using var a = new End(1, "cluster", compresses: compresses);
        using var b = new End(2, "cluster") { AdjustHello = hello => hello.AcceptsZstd = accepts };
        a.Start([a, b]);
        b.Start([a, b]);
        a.SendUntilReceived(b);
        byte[][] payloads = [Json, [1], Json, Json, RandomBytes(), [2], new byte[3 << 20]];
        var frames = Enumerable.Range(1, 30).Select(i => End.Frame((ulong)i, payloads[i % payloads.Length])).ToList();
        foreach (var frame in frames) a.Transport.Send(new NodeId(2), frame);

        foreach (var sent in frames)
        {
            var received = b.Take();
            while (received.Messages[0].GroupId == 0) received = b.Take();
            Assert.True(sent.Equals(received));
        }
        Assert.Equal(compresses && accepts, a.Transport.Traffic.Single().Traffic.SavedBytes > 0);
    }

    [Fact]
    public void Heartbeats_and_small_frames_are_not_compressed()
    {
        var heartbeats = new PeerFrame();
        for (ulong group = 0; group < 64; group++)
            heartbeats.Messages.Add(new GroupMessage { GroupId = group, ClockUs = ulong.MaxValue });
        Assert.False(IsCandidate(heartbeats));
        Assert.False(IsCandidate(End.Frame(1, new byte[100])));
        Assert.True(IsCandidate(End.Frame(1, Json)));

        static bool IsCandidate(PeerFrame frame) => FrameCompressor.IsCandidate(frame, frame.CalculateSize());
    }

    [Fact]
    public void Incompressible_frames_stay_unchanged_and_are_rarely_tried()
    {
        using var compressor = new FrameCompressor();
        var (frame, attempts) = (PeerFraming.Encode(End.Frame(1, RandomBytes())), 0);
        for (var i = 0; i < 1000; i++)
        {
            if (!compressor.ShouldTry()) continue;
            attempts++;
            Assert.True(frame == compressor.Compress(frame));
        }
        Assert.InRange(attempts, 15, 25);

        Assert.True(PeerFraming.IsCompressed(compressor.Compress(PeerFraming.Encode(End.Frame(1, Json)))));
        Assert.True(compressor.ShouldTry());
    }

    [Fact]
    public void A_flipped_compression_flag_fails_the_checksum()
    {
        foreach (var frame in (byte[][])[Compressed(), [.. PeerFraming.Encode(End.Frame(1, Json))]])
        {
            frame[3] ^= 0x80;
            Assert.Throws<InvalidDataException>(() => PeerFraming.Verify(frame, frame.AsSpan(PeerFraming.HeaderBytes)));
        }
    }

    [Theory]
    [InlineData(100, "does not expand to the declared 100 bytes")]
    [InlineData(100_000, "does not expand to the declared 100000 bytes")]
    [InlineData(PeerFraming.DecompressedBytesMax + 1, "the limit is")]
    [InlineData(-1, "the limit is")]
    public void A_wrong_declared_size_is_refused(int size, string message)
    {
        var body = Compressed()[PeerFraming.HeaderBytes..];
        BinaryPrimitives.WriteInt32LittleEndian(body, size);
        using var decompressor = new FrameDecompressor();
        Assert.Contains(message, Assert.Throws<InvalidDataException>(() => decompressor.Decode(body)).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_corrupt_body_with_a_correct_checksum_is_refused_clearly()
    {
        using var decompressor = new FrameDecompressor();
        var mutations = new Mutations(Compressed()[PeerFraming.HeaderBytes..])
        {
            Count = 300, AllocatedBytesMax = PeerFraming.DecompressedBytesMax + (1 << 20),
        };
        Assert.NotEqual(0, mutations.Check(body => decompressor.Decode(body),
            error => error is InvalidDataException or Google.Protobuf.InvalidProtocolBufferException));
    }

    [Fact]
    public async Task Nodes_compress_only_for_other_regions_and_follow_the_setting()
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3, options => options with
        {
            DataGroups = 1, BackgroundRateMebibytesMax = 2,
            Founders = [.. options.Founders.Select(each => each with { Region = each.NodeId == 3 ? "us" : "eu" })],
        });
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        // A write is acknowledged by a majority, so the other region may receive its first entry only later.
        using var timeLimit = new CancellationTokenSource(Patiently.Limit);
        do await client.PutAsync("a", Json, cancellationToken: timeLimit.Token);
        while (nodes.Servers.Sum(each => each.Transport!.Traffic.Sum(peer => peer.Traffic.SavedBytes)) < Json.Length);
        foreach (var (from, to) in ((ulong, ulong)[])[(1, 2), (2, 1)])
            Assert.DoesNotContain(nodes.Server(from).Transport!.Traffic,
                peer => peer.Node.Value == to && peer.Traffic.SavedBytes > 0);

        var server = nodes.Server(1);
        await Patiently.UntilAsync(() => server.Transport!.CompressesFor(new NodeId(3)), "the node has a map");
        Assert.Equal(2 << 20, server.Node!.Admission.Limit.BytesPerSecond);
        server.Change(new() { CompressBetweenRegions = false, BackgroundRateMebibytesMax = 3 });
        Assert.False(server.Transport!.CompressesFor(new NodeId(3)));
        Assert.Equal(3 << 20, server.Node!.Admission.Limit.BytesPerSecond);
    }

    private static byte[] Compressed()
    {
        using var compressor = new FrameCompressor();
        return [.. compressor.Compress(PeerFraming.Encode(End.Frame(1, Json)))];
    }

    private static byte[] RandomBytes()
    {
        var bytes = new byte[4096];
        new Random(1).NextBytes(bytes);
        return bytes;
    }
}
