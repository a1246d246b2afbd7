using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using KvStore.Client;
using KvStore.Client.Recipes;

namespace KvStore.Cli.Interactive;

/// <summary>Completes commands, options and values, for the scripts of kvctl completion and for kvctl shell.</summary>
/// <param name="connections">The connections of a shell, or null to connect for each lookup.</param>
internal sealed class Completer(CliConsole console, SharedConnections? connections)
{
    private const int NamesMax = 1000;

    /// <summary>How long a lookup in the cluster may keep the user waiting.</summary>
    public TimeSpan LookupTime { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Splits an unfinished line into its complete words and its last word, which may be empty.</summary>
    public static (string[] Words, string Last) Split(string line)
    {
        var start = line.LastIndexOf(' ') + 1;
        return ([.. CommandLineParser.SplitCommandLine(line[..start].Replace('\'', '"'))], line[start..]);
    }

    /// <summary>Returns the replacements for the last word, or null if that word is a path.</summary>
    /// <param name="words">The preceding arguments, without the program.</param>
    public async Task<IReadOnlyList<string>?> CompleteAsync(string[] words, string last,
        CancellationToken cancellationToken)
    {
        if (words.Contains("--")) return null;
        if (last.StartsWith("--", StringComparison.Ordinal) && last.Split('=', 2) is [var name, var value])
            return (await CompleteAsync([.. words, name], value, cancellationToken))?.Select(each => $"{name}={each}")
                .ToList();
        var globals = new GlobalOptions();
        var root = Kvctl.Build(console, globals, connections);
        var command = Kvctl.Parse(root, words).CommandResult.Command;
        var options = OptionsOf(command).ToList();
        var option = options.Find(each => each.Arity.MinimumNumberOfValues > 0
            && (each.Name == words.LastOrDefault() || each.Aliases.Contains(words.LastOrDefault() ?? "")));
        var parsed = Kvctl.Parse(root, option is null ? words : words[..^1]);
        var given = parsed.CommandResult.Children.OfType<ArgumentResult>().Sum(result => result.Tokens.Count);
        var argument = command.Arguments.ElementAtOrDefault(given);
        var expectsOption = option is null && last.StartsWith('-');
        var (symbol, placeholder) = option is not null ? (option, option.HelpName)
            : expectsOption ? (null, null) : ((Symbol?)argument, argument?.HelpName ?? argument?.Name);
        if (EmptyPathCheck.IsPath(placeholder)) return null;

        var candidates = new List<string>();
        if (symbol is not null)
        {
            candidates.AddRange(placeholder?.Contains('|', StringComparison.Ordinal) == true ? placeholder.Split('|')
                : symbol.GetCompletions(CompletionContext.Empty).Select(item => item.Label));
            if (LookupFor(symbol, placeholder, parsed) is { } lookup)
                candidates.AddRange(await LookUpAsync(lookup, globals, parsed, cancellationToken));
        }
        if (option is null && given == 0) candidates.AddRange(command.Subcommands.Select(each => each.Name));
        if (expectsOption || (option is null && last.Length == 0 && candidates.Count == 0))
            candidates.AddRange(options.Select(each => each.Name));
        // Options such as --keyspaces take a list, whose last item is completed.
        var listed = option is null ? "" : last[..(last.LastIndexOf(',') + 1)];
        return [.. candidates.Select(each => listed + each)
            .Where(each => each.StartsWith(last, StringComparison.Ordinal)).Distinct().Order(StringComparer.Ordinal)];
    }

    private static IEnumerable<Option> OptionsOf(Command command) => command.Options
        .Concat(command.Parents.OfType<Command>().SelectMany(OptionsOf).Where(option => option.Recursive));

    /// <summary>Returns the call that lists the existing values of an option or argument, if there is one.</summary>
    private static Func<KvClient, CancellationToken, Task<IEnumerable<string>>>? LookupFor(Symbol symbol,
        string? placeholder, ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        // An argument NAME names an object of the parent command, such as the keyspace of "keyspace drop NAME".
        var kind = symbol is Option && placeholder is "NAME" or "NAMES" ? symbol.Name.TrimStart('-').TrimEnd('s')
            : placeholder == "NAME" && command.Name is not ("create" or "add" or "init")
                ? command.Parents.FirstOrDefault()?.Name : placeholder?.ToLowerInvariant();
        return kind switch
        {
            "keyspace" => async (client, token) =>
                (await client.Cluster.MapAsync(token)).Ranges.Select(range => range.Keyspace).Except(["system"]),
            "user" when symbol is Argument => async (client, token) =>
                (await client.Users.ListAsync(token)).Select(user => user.Name),
            "role" => async (client, token) => (await client.Roles.ListAsync(token)).Select(role => role.Name),
            "queue" => async (client, token) => await KvWorkQueue
                .ListNamesAsync(client.WithPrefix(parsed.GetValue<string?>("--prefix") ?? ""), token)
                .Take(NamesMax).ToListAsync(token),
            _ => null,
        };
    }

    private async Task<IEnumerable<string>> LookUpAsync(
        Func<KvClient, CancellationToken, Task<IEnumerable<string>>> lookup, GlobalOptions globals, ParseResult parsed,
        CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(LookupTime);
        // Without a terminal, a missing password is an error instead of a prompt.
        using var quiet = new CliConsole(Stream.Null, TextWriter.Null, input: null, console.Environment);
        try
        {
            var context = globals.Read(parsed, quiet, connections);
            await using var client = await context.ConnectAsync(limit.Token);
            // A shell inserts a completion unquoted, so names with special characters are not offered.
            return (await lookup(client, limit.Token)).Where(name => ProgramName.Quoted(name) == name);
        }
        // The parser throws InvalidOperationException when an invalid option is read.
        catch (Exception e) when (e is KvException or CommandException or OperationCanceledException
            or InvalidOperationException)
        {
            // A message would garble the line that is being edited. Running the command reports the same error.
            return [];
        }
    }
}
