namespace KvStore.StateMachine.Placement;

/// <summary>The syntax of a region's name, which must be usable in a comma-separated list.</summary>
internal static class RegionNames
{
    public const string Allowed = "up to 63 ASCII letters, digits, hyphens, underscores and dots";

    public static bool IsValid(string name) =>
        name.Length is > 0 and <= 63 && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_' or '.');
}
