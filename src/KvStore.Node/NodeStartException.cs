namespace KvStore.Node;

/// <summary>
/// The node cannot start. The one-line message names the file or setting, the problem and the remedy.
/// </summary>
public sealed class NodeStartException(string message, Exception? inner = null) : Exception(message, inner);
