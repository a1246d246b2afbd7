using System.Globalization;
using KvStore.StateMachine.Entries;

namespace KvStore.StateMachine.Commands;

/// <summary>Names a command, or one put of a load, in an error message.</summary>
internal readonly record struct CommandPath(CommandKind Kind, int? Put = null)
{
    public override string ToString()
    {
        var field = Kind switch
        {
            CommandKind.Put => "put",
            CommandKind.Delete => "delete",
            CommandKind.CompareAndSwap => "compare_and_swap",
            CommandKind.Increment => "increment",
            CommandKind.Transaction => "transaction",
            CommandKind.Load => "load",
            _ => throw new InvalidOperationException($"{Kind} is not a command"),
        };
        return Put is null ? field : string.Create(CultureInfo.InvariantCulture, $"{field}.puts[{Put}]");
    }
}
