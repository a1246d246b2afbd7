using System.Diagnostics.CodeAnalysis;
using KvStore.Jepsen.Checks;
using KvStore.Shared.Checks;

namespace KvStore.Jepsen;

/// <summary>Chooses between a check for kvctl and the commands of tools/jepsen.</summary>
internal static class Entrance
{
    private const string Switch = "KvStore.Jepsen.HasAllCommands";

    /// <summary>False in the release archive, from which the trimmer removes the commands of tools/jepsen.</summary>
    [FeatureSwitchDefinition(Switch)]
    private static bool HasAllCommands => !AppContext.TryGetSwitch(Switch, out var hasAll) || hasAll;

    public static Task<int> RunAsync(string[] arguments, CancellationToken cancellationToken)
    {
        if (arguments is [CheckRequest.Argument]) return KvctlSession.ServeAsync(cancellationToken);
        if (HasAllCommands) return Commands.RunAsync(arguments, Console.Out, Console.Error, cancellationToken);
        Console.Error.WriteLine("This program is part of kvctl. Run: kvctl check");
        return Task.FromResult(2);
    }
}
