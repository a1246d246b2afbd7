using System.Buffers;
using System.IO.Pipelines;
using KvStore.Server.Tls;

namespace KvStore.Server.Tests.Tls;

public sealed class FullRecordPipeTests
{
    [Fact]
    public async Task Small_writes_reach_the_stream_as_full_records_after_every_flush()
    {
        var data = new byte[40_000];
        new Random(1).NextBytes(data);
        using var stream = new RecordingStream();
        var output = new FullRecordPipe(new Transport(PipeReader.Create(Stream.Null), PipeWriter.Create(stream)));

        for (var flush = 0; flush < 2; flush++)
        {
            foreach (var chunk in data.Chunk(999)) output.Write(chunk);
            await output.FlushAsync();
        }

        Assert.Equal([16_384, 16_384, 7_232, 16_384, 16_384, 7_232], stream.Writes);
        Assert.Equal([.. data, .. data], stream.ToArray());
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class RecordingStream : MemoryStream
    {
        public List<int> Writes { get; } = [];

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            Writes.Add(buffer.Length);
            return base.WriteAsync(buffer, cancellationToken);
        }
    }
}
