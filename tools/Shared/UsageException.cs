namespace KvStore.Tools;

/// <summary>Invalid user input. The program prints the message, and exits with its code for usage errors.</summary>
internal sealed class UsageException(string message) : Exception(message);
