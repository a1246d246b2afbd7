using System.CommandLine;
using System.Text.RegularExpressions;
using KvStore.Cli.Commands;
using KvStore.Server.Tests;

namespace KvStore.Cli.Tests;

/// <summary>
/// docs/reference/kvctl.md has every command and exit code. KVSTORE_REWRITE=1 regenerates the command table.
/// </summary>
public sealed partial class KvctlPageTests
{
    private static readonly string Page = Path.Combine(TestPaths.Root, "docs/reference/kvctl.md");

    [Fact]
    public void The_page_has_every_command()
    {
        var text = File.ReadAllText(Page);
        var begin = text.IndexOf("| command |", StringComparison.Ordinal);
        var end = text.IndexOf("\n\n", begin, StringComparison.Ordinal) + 1;
        var root = Kvctl.Build(new CliConsole(Stream.Null, TextWriter.Null, Stream.Null, _ => null));
        var expected = "| command | description |\n|---|---|\n"
            + string.Concat(root.Subcommands.SelectMany(c => Rows(c, "kvctl")));
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            File.WriteAllText(Page, text[..begin] + expected + text[end..]);
        else Assert.Equal(expected, text[begin..end]);
    }

    [Fact]
    public void The_page_has_every_exit_code()
    {
        var rows =
            ExitCodeRow().Matches(File.ReadAllText(Page)).Select(row => int.Parse(row.Groups[1].ValueSpan, null));
        Assert.Equal(Enum.GetValues<ExitCode>().Select(code => (int)code), rows);
    }

    /// <summary>A command that only groups subcommands gets no row.</summary>
    private static IEnumerable<string> Rows(Command command, string path)
    {
        var name = $"{path} {command.Name}";
        if (command.Action is not null) yield return $"| `{name}` | {CommandGroup.Summary(command)} |\n";
        foreach (var row in command.Subcommands.SelectMany(inner => Rows(inner, name))) yield return row;
    }

    [GeneratedRegex(@"^\| (\d) \|", RegexOptions.Multiline)]
    private static partial Regex ExitCodeRow();
}
