namespace KvStore.Chart;

internal sealed class CheckFailedException(string message) : Exception(message);
