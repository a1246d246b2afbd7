using System.Text.Json;
using KvStore.Bench.Data;
using ZstdSharp;

namespace KvStore.Conventions.Tests;

/// <summary>
/// Checks that the benchmarks' JSON documents compress like real ones. The measured figures for disk space and backups
/// depend on that.
/// </summary>
public sealed class BenchmarkDocumentTests
{
    private const int Documents = 160;

    [Theory]
    [InlineData(1, 0.55, 0.61)]
    [InlineData(16, 0.28, 0.32)]
    public void Documents_compress_like_real_ones(int together, double ratioMin, double ratioMax)
    {
        using var zstd = new Compressor(level: 1);
        var compressedBytes = Enumerable.Range(0, Documents).Chunk(together)
            .Sum(seeds => zstd.Wrap(seeds.SelectMany(seed => JsonDocuments.Create(seed)).ToArray()).Length);

        Assert.InRange((double)compressedBytes / Documents / JsonDocuments.UsualBytes, ratioMin, ratioMax);
    }

    [Fact]
    public void A_document_of_any_size_is_valid_JSON()
    {
        for (var bytes = 640; bytes <= 2048; bytes++)
        {
            using var document = JsonDocument.Parse(JsonDocuments.Create(seed: bytes, bytes));
            Assert.NotEqual(0, document.RootElement.GetProperty("items").GetArrayLength());
        }
    }
}
