using System.CommandLine;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Cli.Commands;

namespace KvStore.Cli.Tests;

/// <summary>
/// docs/reference/kvctl-options.md is generated from the command tree. KVSTORE_REWRITE=1 regenerates it.
/// </summary>
public sealed partial class KvctlOptionsPageTests
{
    private const string Introduction = """
        # kvctl commands and options

        This reference lists every `kvctl` command with its arguments, its options (flags) and an example. It is
        generated from the same definitions as `kvctl COMMAND --help`. [kvctl.md](kvctl.md) has the exit codes, the
        format of durations and the environment variables.

        ## Global options

        Every command accepts these options.

        """;

    private static readonly string Page = Path.Combine(TestPaths.Root, "docs/reference/kvctl-options.md");

    [Fact]
    public void The_page_has_every_command_argument_and_option()
    {
        var root = Kvctl.Build(new CliConsole(Stream.Null, TextWriter.Null, Stream.Null, _ => null));
        var page = new StringBuilder(Introduction);
        AppendTable(page, root.Options.Where(option => option.Recursive).Select(Row));
        foreach (var command in root.Subcommands) AppendCommand(page, command, "kvctl", "##");

        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1") File.WriteAllText(Page, page.ToString());
        Assert.Equal(page.ToString(), File.ReadAllText(Page));
    }

    private static void AppendCommand(StringBuilder page, Command command, string parent, string heading)
    {
        var name = $"{parent} {command.Name}";
        page.Append(CultureInfo.InvariantCulture, $"\n{heading} {name}\n");
        // Indented lines of a description, such as the grammar of txn, keep their layout.
        foreach (var part in IndentedLines().Split(command.Description + "\n").Where(part => part.Length > 0))
            page.Append(part[0] == ' ' ? $"\n```text\n{part}```\n" : $"\n{Markdown(part)}");
        page.Append(CultureInfo.InvariantCulture,
            $"\n```text\nUsage:   {Usage(command, name)}\nExample: {Examples.Of(command)}\n```\n");
        var options = command.Options.Where(option => !option.Hidden);
        AppendTable(page, command.Arguments.Select(Row).Concat(options.Select(Row)));
        foreach (var inner in command.Subcommands) AppendCommand(page, inner, name, heading + "#");
    }

    private static string Usage(Command command, string name) => string.Join(' ',
        command.Arguments.Select(Placeholder).Prepend(command.Action is null ? $"{name} COMMAND" : name)
            .Append("[options]"));

    private static string Placeholder(Argument argument)
    {
        var name = argument.Arity.MaximumNumberOfValues > 1 ? $"{argument.Name}..." : argument.Name;
        return argument.Arity.MinimumNumberOfValues == 0 || argument.HasDefaultValue ? $"[{name}]" : name;
    }

    private static void AppendTable(StringBuilder page, IEnumerable<string> rows)
    {
        if (string.Concat(rows) is { Length: > 0 } body)
            page.Append("\n| argument or option | description |\n|---|---|\n").Append(body);
    }

    private static string Row(Argument argument) => Row(argument, argument.Name,
        (argument.HelpName is { } choices ? $" One of `{choices}`." : "")
        + (argument.HasDefaultValue ? Default(argument.GetDefaultValue()) : ""));

    private static string Row(Option option)
    {
        var names = string.Join(", ", option.Aliases.Where(alias => alias.StartsWith('-')).Order().Append(option.Name));
        var value = option.HelpName?.Replace("> <", " ", StringComparison.Ordinal);
        return Row(option, $"{names} {value}".TrimEnd(),
            (option.Required ? " Required." : "")
            + (option.HasDefaultValue && value is not null ? Default(option.GetDefaultValue()) : "")
            + (option.Recursive && option.Parents.Single() is not RootCommand ? " Applies to all subcommands." : ""));
    }

    private static string Row(Symbol symbol, string syntax, string notes)
    {
        Assert.False(string.IsNullOrWhiteSpace(symbol.Description), $"{symbol.Name} has no description");
        string[] cells = [$"`{syntax}`", $"{Markdown(symbol.Description)}.{notes}"];
        return $"| {string.Join(" | ", cells.Select(cell => cell.Replace("|", "\\|", StringComparison.Ordinal)))} |\n";
    }

    private static string Default(object? value) =>
        FormattableString.Invariant($" Default: `{(value is Enum ? value.ToString()!.ToLowerInvariant() : value)}`.");

    /// <summary>Puts options, variables and escapes into code spans, so that Markdown shows them unchanged.</summary>
    private static string Markdown(string help) =>
        Literal().Replace(help, match => match.Value[0] == '`' ? match.Value : $"`{match.Value}`");

    [GeneratedRegex(@"((?:^ .*\n)+)", RegexOptions.Multiline)]
    private static partial Regex IndentedLines();

    [GeneratedRegex(@"`[^`]*`|--[a-z][a-z-]*|\$[A-Z_]+|\\[\\""\w]+")]
    private static partial Regex Literal();
}
