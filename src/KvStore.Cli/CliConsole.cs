using System.Text;
using KvStore.Backup;
using KvStore.Cli.Platform;
using KvStore.Cli.Streams;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>The standard streams and environment variables that a command uses.</summary>
internal sealed class CliConsole(Stream output, TextWriter error, Stream? input, Func<string, string?> environment)
    : IDisposable
{
    /// <summary>Standard output as a raw stream, so that binary values are written unchanged.</summary>
    public Stream Output => output;

    public TextWriter Error => error;

    /// <summary>Standard input.</summary>
    /// <exception cref="CommandException">Standard input is closed, which must not be mistaken for an empty
    /// value.</exception>
    public Stream Input => input ?? throw new CommandException(ExitCode.Error, IsInShell
        ? "a command in kvctl shell cannot read standard input; pass arguments, or run it outside the shell"
        : "standard input is closed");

    private bool IsInShell { get; init; }

    /// <summary>Whether standard input is an interactive terminal.</summary>
    public Func<bool> IsTerminal { get; private init; } = static () => false;

    /// <summary>Whether standard error is a terminal, on which a line can be redrawn.</summary>
    public bool IsErrorTerminal { get; private init; }

    /// <summary>
    /// Whether the command reports its own progress. If so, kvctl does not print its notice that the command is still
    /// working.
    /// </summary>
    public bool ReportsProgress { get; set; }

    /// <summary>Adjusts the options of each client. A simulation uses it to replace the network.</summary>
    public Action<KvClientOptions>? ConfigureClient { get; init; }

    /// <summary>Adjusts the options of each backup location. A simulation uses it to replace the storage.</summary>
    public Func<KvBackupStoreOptions, KvBackupStoreOptions> ConfigureBackups { get; init; } = static same => same;

    /// <summary>Asks the user for confirmation. Returns false if standard input is not a terminal.</summary>
    public async Task<bool> ConfirmsAsync(string question, CancellationToken cancellationToken)
    {
        if (input is null || !IsTerminal()) return false;
        error.WriteLine($"{question} Type yes to confirm:");
        using var reader = new StreamReader(input, leaveOpen: true);
        var answer = await Task.Run(reader.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        return answer?.Trim() == "yes";
    }

    public string? Environment(string name) => environment(name);

    /// <summary>The command with which the user invokes kvctl.</summary>
    public string Program { get; private init; } = ProgramName.Usual;

    /// <summary>Creates the console of this process.</summary>
    public static CliConsole OfProcess(IUserShell shell) =>
        new(shell.OpenOutput(), new MessageWriter(shell.OpenError()), shell.OpenInput(), shell.Variable)
        {
            Program = ProgramName.Find(shell.Variable),
            IsTerminal = static () => !Console.IsInputRedirected,
            IsErrorTerminal = !Console.IsErrorRedirected,
        };

    /// <summary>Creates the console of one command in a shell, which keeps standard input for its own lines.</summary>
    public CliConsole ForShellCommand() => new(output, error, input: null, environment)
    {
        Program = Program, IsTerminal = IsTerminal, IsErrorTerminal = IsErrorTerminal, IsInShell = true,
    };

    public void WriteLine(string line) => Write(line + "\n");

    public void Write(string text) => output.Write(Encoding.UTF8.GetBytes(text));

    /// <summary>
    /// Provides a token that is also cancelled when the reader closes the output. A command that prints nothing for a
    /// long time would not notice that otherwise.
    /// </summary>
    public OutputCloseMonitor WatchReader(CancellationToken cancellationToken) =>
        new(output as IOutputDevice, cancellationToken);

    public void Dispose() => output.Flush();
}
