namespace KvStore.Shared.Text;

/// <summary>A text input cannot be used. The message gives the cause, and the caller adds the input's name.</summary>
internal sealed class TextInputException(string cause, Exception? inner = null) : Exception(cause, inner);
