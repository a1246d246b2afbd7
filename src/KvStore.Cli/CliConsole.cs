using System.Text;
using KvStore.Cli.Streams;

namespace KvStore.Cli;

/// <summary>Where a command reads and writes.</summary>
internal sealed class CliConsole(Stream output, TextWriter error, Stream? input, Func<string, string?> environment)
    : IDisposable
{
    private const int InputDescriptor = 0, OutputDescriptor = 1, ErrorDescriptor = 2;

    /// <summary>Bytes of values go here untouched.</summary>
    public Stream Output => output;

    public TextWriter Error => error;

    /// <summary>Standard input.</summary>
    /// <exception cref="CommandException">The caller has closed it: nothing is not the same as an empty
    /// value.</exception>
    public Stream Input => input ?? throw new CommandException(ExitCode.Error, "standard input is closed");

    /// <summary>Whether somebody types what standard input gives.</summary>
    public Func<bool> IsTerminal { get; private init; } = static () => false;

    /// <summary>Whether standard error is a terminal, on which a line can be redrawn.</summary>
    public bool IsErrorTerminal { get; private init; }

    /// <summary>Asks a person; false where there is none.</summary>
    public async Task<bool> ConfirmsAsync(string question, CancellationToken cancellationToken)
    {
        if (input is null || !IsTerminal()) return false;
        error.WriteLine($"{question} Type yes to confirm:");
        using var reader = new StreamReader(input, leaveOpen: true);
        var answer = await Task.Run(reader.ReadLine, cancellationToken).WaitAsync(cancellationToken)
            .ConfigureAwait(false);
        return answer?.Trim() == "yes";
    }

    public string? Environment(string name) => environment(name);

    /// <summary>How the user calls kvctl.</summary>
    public string Program { get; private init; } = ProgramName.Usual;

    /// <summary>Output that the caller has closed (<c>&gt;&amp;-</c>) goes nowhere.</summary>
    public static CliConsole OfProcess() => new(
        DescriptorCalls.WasGiven(OutputDescriptor) ? new OutputStream(OutputDescriptor) : Stream.Null,
        DescriptorCalls.WasGiven(ErrorDescriptor)
            ? new MessageWriter(new OutputStream(ErrorDescriptor)) : TextWriter.Null,
        DescriptorCalls.WasGiven(InputDescriptor) ? Console.OpenStandardInput() : null,
        System.Environment.GetEnvironmentVariable)
        {
            Program = ProgramName.Find(System.Environment.GetEnvironmentVariable),
            IsTerminal = static () => !Console.IsInputRedirected,
            IsErrorTerminal = !Console.IsErrorRedirected,
        };

    public void WriteLine(string line) => Write(line + "\n");

    public void Write(string text) => output.Write(Encoding.UTF8.GetBytes(text));

    /// <summary>
    /// A token that is cancelled, too, when nobody reads the output any more: for commands that print nothing for long.
    /// </summary>
    public ReaderWatch WatchReader(CancellationToken cancellationToken) =>
        new(output as OutputStream, cancellationToken);

    public void Dispose() => output.Flush();
}
