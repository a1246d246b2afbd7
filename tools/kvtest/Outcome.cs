namespace KvStore.TestRunner;

/// <summary>The result of a command. The log has its standard output and its standard error.</summary>
internal sealed record Outcome(string Name, int ExitCode, int Seconds, string[] Log);
