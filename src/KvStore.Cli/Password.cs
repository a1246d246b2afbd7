namespace KvStore.Cli;

/// <summary>A sign-in password. The type is not a record, so that a generated ToString cannot reveal it.</summary>
internal sealed class Password(string text)
{
    public string Text => text;

    /// <summary>
    /// If the password file has a byte order mark, the password with that mark included. Earlier releases did not strip
    /// the mark when they set a password from such a file.
    /// </summary>
    public string? AsSetByEarlierReleases { get; init; }
}
