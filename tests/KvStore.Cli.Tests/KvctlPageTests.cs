using System.Text.RegularExpressions;

namespace KvStore.Cli.Tests;

/// <summary>docs/reference/kvctl.md has every exit code.</summary>
public sealed partial class KvctlPageTests
{
    private static readonly string Page = Path.Combine(TestPaths.Root, "docs/reference/kvctl.md");

    [Fact]
    public void The_page_has_every_exit_code()
    {
        var rows =
            ExitCodeRow().Matches(File.ReadAllText(Page)).Select(row => int.Parse(row.Groups[1].ValueSpan, null));
        Assert.Equal(Enum.GetValues<ExitCode>().Select(code => (int)code), rows);
    }

    [GeneratedRegex(@"^\| (\d+) \|", RegexOptions.Multiline)]
    private static partial Regex ExitCodeRow();
}
