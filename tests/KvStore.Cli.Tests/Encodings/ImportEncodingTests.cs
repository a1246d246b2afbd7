using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Cli.Tests.Encodings;

/// <summary>kvctl import of files that another implementation has encoded (see write_samples.py).</summary>
public sealed class ImportEncodingTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task Every_sample_arrives_as_it_was_written()
    {
        await using var client = await node.ConnectAsync();
        List<string> garbled = [];

        foreach (var sample in (await File.ReadAllLinesAsync(SampleFile())).Select(line => line.Split('\t')))
        {
            var (name, file, text) = (sample[0], Convert.FromHexString(sample[1]), sample[2]);
            var run = await ImportAsync(file, name);
            var stored = await client.GetAsync($"{name}/1") is { } entry
                ? (string?)JsonNode.Parse(entry.ValueText)!["a"] : null;
            if (stored != text || run.Error.Length > 0) garbled.Add($"{name}: {stored} {run.Error}");
        }

        Assert.True(garbled.Count == 0, string.Join('\n', garbled));
    }

    [Theory]
    [InlineData("cp932", "85400a")]
    [InlineData("cp932", "ee")]
    [InlineData("gb18030", "81200a")]
    [InlineData("iso-8859-15", "80")] // The € of Windows-1252.
    [InlineData("latin1", "81")] // The ü of code page 850.
    [InlineData("utf-8", "c3")]
    public async Task Invalid_bytes_are_refused_with_their_line(string name, string invalid)
    {
        byte[] file =
            [.. "id,a\n2,"u8, .. Enumerable.Repeat((byte)'x', 100_000), .. "\n3,"u8, .. Convert.FromHexString(invalid)];

        var run = await ImportAsync(file, name);

        Assert.Equal(1, run.ExitCode);
        Assert.Contains("line 3 is not valid", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replacement_character_in_UTF16_needs_the_name_of_the_encoding()
    {
        var file = Encoding.Unicode.GetBytes("\uFEFFid,a\n2,\uFFFD\n");

        Assert.Contains("specify --encoding utf-16 to accept", (await ImportAsync(file, "utf-8")).Error,
            StringComparison.Ordinal);
        Assert.Equal(0, (await ImportAsync(file, "utf-16")).ExitCode);
    }

    private Task<CliRun> ImportAsync(byte[] file, string encoding) => CliRun.OfBytesAsync(
        ["import", "--key", $"{encoding}/{{id}}", "--encoding", encoding, "--timeout", "60s"], node.Endpoint, file);

    private static string SampleFile([CallerFilePath] string source = "") =>
        Path.Combine(Path.GetDirectoryName(source)!, "samples.txt");
}
