using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace KvStore.Linearizability;

/// <summary>
/// Assertions that stay enabled in release builds, because a checker with an internal error must not return a verdict.
/// This library has its own copy of the class because it references no other project.
/// </summary>
internal static class Invariant
{
    public static void That([DoesNotReturnIf(false)] bool condition,
        [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        if (!condition) throw new InvalidOperationException($"Invariant broken in the checker: {what}");
    }
}
