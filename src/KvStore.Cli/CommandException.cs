namespace KvStore.Cli;

/// <summary>Aborts a command with a one-line error message and an exit code.</summary>
internal sealed class CommandException(ExitCode code, string message) : Exception(message)
{
    public ExitCode Code => code;
}
