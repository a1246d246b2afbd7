namespace KvStore.Cli;

/// <summary>A sign-in password. The type is not a record, so that a generated ToString cannot reveal it.</summary>
internal sealed class Password(string text)
{
    public string Text => text;

    /// <summary>
    /// The password that earlier releases set from the same file, if the file has a byte order mark. They read a new
    /// password as plain UTF-8 and kept the mark in it.
    /// </summary>
    public string? AsSetByEarlierReleases { get; init; }
}
