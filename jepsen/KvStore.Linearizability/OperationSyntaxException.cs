namespace KvStore.Linearizability;

/// <summary>
/// Thrown when a line is valid JSON but not a valid operation. <see cref="HistoryReader"/> adds the file name and line
/// number.
/// </summary>
internal sealed class OperationSyntaxException(string message) : Exception(message);
