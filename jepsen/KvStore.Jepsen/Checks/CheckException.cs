using KvStore.Shared.Checks;

namespace KvStore.Jepsen.Checks;

/// <summary>The check cannot begin. The message names the cause and the remedy.</summary>
internal sealed class CheckException(CheckFailureKind kind, string message) : Exception(message)
{
    public CheckFailureKind Kind => kind;
}
