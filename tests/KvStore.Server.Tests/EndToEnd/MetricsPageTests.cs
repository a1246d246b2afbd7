using System.Text.RegularExpressions;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>
/// docs/reference/metrics.md lists every metric that a node reports. That page, the runbooks, the alerts and the
/// dashboards name no other metric. KVSTORE_REWRITE=1 regenerates the table.
/// </summary>
public sealed partial class MetricsPageTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task The_page_has_every_metric_and_no_other()
    {
        using var http = new HttpClient { BaseAddress = new Uri($"http://{node.Options.HttpAddress}") };
        var told = Told().Matches(await http.GetStringAsync(new Uri("/metrics", UriKind.Relative)));
        var expected = "| metric | type | description | when to investigate |\n|---|---|---|---|\n"
            + string.Concat(told.OrderBy(metric => metric.Groups["name"].Value, StringComparer.Ordinal).Select(Row));
        var page = Path.Combine(TestPaths.Root, "docs", "reference", "metrics.md");
        var text = await File.ReadAllTextAsync(page);
        var begin = text.IndexOf("| metric |", StringComparison.Ordinal);
        var end = text.IndexOf("\n\n", begin, StringComparison.Ordinal) + 1;
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            await File.WriteAllTextAsync(page, text[..begin] + expected + text[end..]);
        else Assert.Equal(expected, text[begin..end]);
        var names = told.Select(metric => metric.Groups["name"].Value);
        var config = Path.Combine(TestPaths.Root, "config");
        var runbooks = Path.Combine(TestPaths.Root, "docs", "operating", "monitoring.md");
        foreach (var file in Directory.GetFiles(config, "*.*", SearchOption.AllDirectories).Concat([page, runbooks]))
            Assert.Empty(Named().Matches(await File.ReadAllTextAsync(file)).Select(name => name.Value).Except(names));
    }

    private static string Row(Match metric)
    {
        var name = metric.Groups["name"].Value;
        var help = metric.Groups["help"].Value.Split(" Investigate if ");
        var advice = help is [_, var condition] ? $"If {condition}" : "No threshold applies.";
        return $"| `{name}` | {metric.Groups["type"]} | {help[0]} | {advice} |\n";
    }

    [GeneratedRegex("^# HELP (?<name>\\S+) (?<help>.*)\n# TYPE \\S+ (?<type>.*)$", RegexOptions.Multiline)]
    private static partial Regex Told();

    // The series of a histogram add _bucket, _count or _sum to the metric's name.
    [GeneratedRegex("\\bkvstore_[a-z_]+?(?=(_bucket|_count|_sum)?\\b)")]
    private static partial Regex Named();
}
