using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Cli.Commands;
using KvStore.Cli.Transactions;

namespace KvStore.Cli.Interactive;

/// <summary>Runs and completes the lines of one kvctl shell.</summary>
/// <param name="started">The command line that started the shell. Its global options apply to every line.</param>
internal sealed class ShellSession(ParseResult started, CliConsole console) : IDisposable
{
    private readonly SharedConnections _connections = new();

    /// <summary>Returns the line's exit code, or null if the line ends the shell.</summary>
    public async Task<int?> RunAsync(string line, CancellationToken cancellationToken)
    {
        using var inner = console.ForShellCommand();
        try
        {
            if (string.IsNullOrWhiteSpace(line) || ScriptTokens.IsComment(line, ShellCommand.Name))
                return (int)ExitCode.Ok;
            var tokens = ScriptTokens.Read(line, ScriptTokens.OperatorMode.PartOfWords, ShellCommand.Name);
            string[] words = [.. tokens.Select(token => token.Text)];
            if (words is ["exit" or "quit"]) return null;
            var args = WithSharedOptions(words);
            RequireNoProcess(Kvctl.Parse(started.RootCommandResult.Command, args));
            var code = await Kvctl.RunAsync(args, inner, _connections, cancellationToken);
            // The password may have changed or the cluster may have been replaced, so the next command connects again.
            if ((ExitCode)code is ExitCode.Permission or ExitCode.Unavailable or ExitCode.Deadline)
                _connections.Close();
            return code;
        }
        catch (CommandException e)
        {
            console.Error.WriteLine($"kvctl: {e.Message}");
            return (int)e.Code;
        }
    }

    /// <summary>Returns the replacements for the word at the end of an unfinished line.</summary>
    public async Task<IReadOnlyList<string>> CompleteAsync(string line, CancellationToken cancellationToken)
    {
        var (words, last) = Completer.Split(line);
        return await new Completer(console, _connections)
            .CompleteAsync(WithSharedOptions(words), last, cancellationToken) ?? PathsStartingWith(last);
    }

    public void Dispose() => _connections.Dispose();

    /// <summary>
    /// Adds the shell's global options that the line does not set itself, and drops a leading "kvctl". A line that
    /// names its own user, token or certificate does not inherit the credentials of the shell's identity.
    /// </summary>
    public string[] WithSharedOptions(string[] words)
    {
        if (words is [ProgramName.Usual, .. var rest]) words = rest;
        var root = started.RootCommandResult.Command;
        var parsed = Kvctl.Parse(root, words);
        var overridden = root.Options.Where(option => parsed.GetResult(option) is { Implicit: false })
            .Select(option => option.Name).ToHashSet();
        if (overridden.Contains("--cert")) overridden.UnionWith(["--key", "--user"]);
        if (overridden.Overlaps(["--user", "--token-file"]))
            overridden.UnionWith(["--user", "--password-file", "--token-file"]);
        var shared = from option in root.Options
                     where !overridden.Contains(option.Name)
                     let given = started.GetResult(option)
                     where given is { Implicit: false, Tokens.Count: 1 }
                     select (string[])[option.Name, given.Tokens[0].Value];
        return [.. shared.SelectMany(pair => pair), .. words];
    }

    /// <summary>
    /// Refuses the commands that start processes. They take over the terminal, the signals and the child processes of
    /// kvctl, which later commands of the shell would inherit.
    /// </summary>
    private static void RequireNoProcess(ParseResult parsed)
    {
        if (Examples.IsHelp(parsed)) return;
        var command = parsed.CommandResult;
        if (Kvctl.PathOf(command.Command, ProgramName.Usual).Split(' ') is [_, "shell" or "local" or "check", ..]
            || command.Children.Any(child => child is ArgumentResult { Argument.Name: "COMMAND", Tokens.Count: > 0 }))
            throw new CommandException(ExitCode.Usage,
                "kvctl shell cannot start processes or another shell; run this command outside the shell");
    }

    private static List<string> PathsStartingWith(string start)
    {
        var folder = start[..(start.LastIndexOfAny(['/', Path.DirectorySeparatorChar]) + 1)];
        var directory = new DirectoryInfo(folder.Length == 0 ? "." : folder);
        return !directory.Exists ? []
            : [.. directory.EnumerateFileSystemInfos("*", new EnumerationOptions { AttributesToSkip = 0 })
                .Select(entry => folder + entry.Name + (entry is DirectoryInfo ? "/" : ""))
                .Where(path => path.StartsWith(start, StringComparison.Ordinal) && ProgramName.Quoted(path) == path)
                .Order(StringComparer.Ordinal)];
    }
}
