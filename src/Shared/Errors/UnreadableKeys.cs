namespace KvStore.Shared.Errors;

/// <summary>
/// Writes and recognizes the errors that name a corrupt key, which nodes and groups relay as text. Other releases
/// recognize them by the same words, so those must not change.
/// </summary>
internal static class UnreadableKeys
{
    private const string Start = "the key ", End = " cannot be read: ";
    private const string NoCopy = ", but no responsive replica has an intact copy";

    public static string Describe(string key, string cause) => $"{Start}{key}{End}{cause}";

    /// <summary>Describes a key that the repair has failed to fetch for so long that a retry is useless.</summary>
    public static string DescribeLost(string key, string cause) => $"{Describe(key, cause)}{NoCopy}. Start all nodes. "
        + "If the error remains, run kvctl replica lost-keys, and then kvctl replica accept-loss to delete the key";

    public static bool IsUnreadable(string message) =>
        message.Contains(Start, StringComparison.Ordinal) && message.Contains(End, StringComparison.Ordinal);

    public static bool IsLost(string message) => message.Contains(NoCopy, StringComparison.Ordinal);
}
