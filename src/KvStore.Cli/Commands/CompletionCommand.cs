using System.CommandLine;
using KvStore.Cli.Interactive;

namespace KvStore.Cli.Commands;

internal static class CompletionCommand
{
    internal enum Shell
    {
        Bash,
        Zsh,
        Fish,
    }

    // Each script offers file names if kvctl suggests nothing, so that the shell quotes and expands paths itself.
    private const string Bash = """
        _kvctl() {
          local line="${COMP_LINE:0:COMP_POINT}"
          mapfile -t COMPREPLY < <(kvctl "[suggest:${#line}]" "$line" 2>/dev/null)
          COMPREPLY=("${COMPREPLY[@]#--*=}")
        }
        complete -o default -F _kvctl kvctl
        """;

    private const string Zsh = """
        #compdef kvctl
        _kvctl() {
          local line="${(j: :)words[1,CURRENT-1]} $PREFIX"
          local -a found
          found=(${(f)"$(kvctl "[suggest:${#line}]" "$line" 2>/dev/null)"})
          if (( $#found )); then compadd -a found; else compset -P '--*='; _files; fi
        }
        compdef _kvctl kvctl
        """;

    private const string Fish = """
        function __kvctl
          set -l line (commandline -cp)
          set -l found (kvctl "[suggest:"(string length -- "$line")"]" "$line" 2>/dev/null)
          if set -q found[1]
            printf '%s\n' $found
          else
            __fish_complete_path (commandline -ct)
          end
        end
        complete -f -c kvctl -a '(__kvctl)'
        """;

    public static Command Build(CommandBuilder builder)
    {
        var shell = new Argument<Shell>("SHELL") { HelpName = "bash|zsh|fish", Description =
            "The shell to print the script for" };
        var command =
            CommandBuilder.New("completion",
                "Prints a shell completion script for commands, options, values and files. Names of keyspaces, queues, "
                + "users and roles are looked up in the cluster.",
                "source <(kvctl completion bash)");
        command.Add(shell);
        return builder.Runs(command, (parsed, context, _) =>
        {
            context.Console.WriteLine(Script(parsed.GetValue(shell)));
            return Task.FromResult(ExitCode.Ok);
        });
    }

    /// <summary>Answers a script's call: prints the completions of the last word of a line, one per line.</summary>
    public static async Task<ExitCode> SuggestAsync(string line, CliConsole console,
        CancellationToken cancellationToken)
    {
        console.ReportsProgress = true;
        var (words, last) = Completer.Split(line);
        var completer = new Completer(console, connections: null);
        foreach (var word in await completer.CompleteAsync([.. words.Skip(1)], last, cancellationToken) ?? [])
            console.WriteLine(word);
        return ExitCode.Ok;
    }

    internal static string Script(Shell shell) => shell switch
    {
        Shell.Zsh => Zsh,
        Shell.Fish => Fish,
        _ => Bash,
    };
}
