using System.Text;
using System.Text.Json.Nodes;

namespace KvStore.Cli.Tests;

/// <summary>Combines the dialects, titles, awkward cells and encodings of CSV files.</summary>
public sealed class GeneratedImportTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly string[] Titles =
    [
        "Newsletter subscribers", "users", "Export 2026", "CONFIDENTIAL", "Kundenübersicht", "[Users]",
        "# Exported by the CRM", "Account: 4711", "5\" disks", "=====", "顧客一覧",
    ];

    private static readonly string[] Columns = ["name", "City, state", "Price (€)", "2026", "Active?", "# of disks"];

    private static readonly string[] Cells =
    [
        "Zoë", "O'Neil", "Austin, TX", "東京", "NULL", "19.90", "27\" monitor", "say \"hi\"", "two\nlines", @"C:\dir",
        " padded ", "a;b|c", "a\tb", "-", "---", "=1+2", "# 1", "(2 rows)", "id", """{"a": [1.50, "x"]}""", "",
    ];

    private static readonly Encoding[] Encodings =
        [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32];

    public static TheoryData<int> Seeds => [.. Enumerable.Range(0, 50)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Each_row_is_stored_with_its_cells(int seed)
    {
        var random = new Random(seed);
        string[] header = ["id", .. random.GetItems(Columns, random.Next(4)).Distinct()];
        var rows = Enumerable.Range(1, random.Next(1, 7))
            .Select(id => (string[])[$"00{id}", .. random.GetItems(Cells, header.Length - 1)]).ToList();
        var encoding = Pick(random, Encodings);
        byte[] file = [.. encoding.Preamble, .. encoding.GetBytes(Write([header, .. rows], random))];

        var run = await CliRun.OfBytesAsync(["import", "--key", $"{seed}/{{id}}", "--timeout", "60s"], node.Endpoint,
            file);

        Assert.True(run.ExitCode == 0, run.Error);
        var scan = await CliRun.OfAsync(["scan", $"{seed}/", "--timeout", "60s"], node.Endpoint);
        var records = scan.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => JsonNode.Parse(line.Split('\t')[1])!.AsObject());
        Assert.Equal(rows.SelectMany(row => header.Zip(row)),
            records.SelectMany(record => record.Select(field => (field.Key, (string)field.Value!))));
    }

    private static T Pick<T>(Random random, T[] choices) => choices[random.Next(choices.Length)];

    private static string Write(string[][] table, Random random)
    {
        var delimiter = Pick(random, [',', ';', '\t', '|']);
        var quotesAll = random.Next(4) == 0;
        var lines = table.Select(row => string.Join(delimiter, row.Select(Quote))).ToList();

        if (random.Next(4) == 0) lines.Insert(random.Next(1, lines.Count + 1), Pick(random, ["", lines[0]]));
        lines.InsertRange(0, random.GetItems(Titles, random.Next(3)));

        var lineEnd = Pick(random, ["\n", "\r\n", "\r"]);
        return string.Join(lineEnd, lines) + Pick(random, [lineEnd, ""]);

        string Quote(string cell) => quotesAll || cell != cell.Trim() || cell.AsSpan().ContainsAny(delimiter, '\n', '"')
            ? $"\"{cell.Replace("\"", "\"\"", StringComparison.Ordinal)}\"" : cell;
    }
}
