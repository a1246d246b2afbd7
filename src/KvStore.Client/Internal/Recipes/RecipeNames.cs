namespace KvStore.Client.Internal.Recipes;

/// <summary>Validates and formats the names from which recipes build their keys and lock names.</summary>
internal static class RecipeNames
{
    private const int PartBytesMax = 500, PrefixBytesMax = 2000;

    /// <summary>Validates one segment of a key, which must not be empty or contain '/'.</summary>
    public static string Part(string name, string what, int bytesMax = PartBytesMax)
    {
        ArgumentNullException.ThrowIfNull(name);
        var bytes = Utf8Text.LengthOf(name, what);
        if (bytes == 0 || bytes > bytesMax)
            throw new KvInvalidArgumentException($"The {what} has {bytes} bytes; it must have 1 to {bytesMax}.");
        return name.Contains('/', StringComparison.Ordinal)
            ? throw new KvInvalidArgumentException($"The {what} '{name}' must not contain '/'.") : name;
    }

    /// <summary>
    /// Validates a prefix. It must end with '/', so that one transaction can write any keys under it.
    /// </summary>
    public static string Prefix(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        if (prefix.Length < 2 || prefix[0] == '/' || prefix[^1] != '/')
            throw new KvInvalidArgumentException($"The prefix '{prefix}' must end with '/' and not start with '/'.");
        return Utf8Text.LengthOf(prefix, "prefix") <= PrefixBytesMax
            ? prefix
            : throw new KvInvalidArgumentException($"The prefix has more than {PrefixBytesMax} bytes.");
    }

    public static string DecimalKey(long number) =>
        number.ToString("D20", System.Globalization.CultureInfo.InvariantCulture);

    public static string TimeKey(DateTimeOffset time) => DecimalKey(DueMilliseconds(time));

    /// <summary>Unix time in milliseconds, rounded up so that a job is due once this time has come.</summary>
    public static long DueMilliseconds(DateTimeOffset time)
    {
        var ticks = Math.Max(0, (time - DateTimeOffset.UnixEpoch).Ticks);
        return Math.Min((ticks + TimeSpan.TicksPerMillisecond - 1) / TimeSpan.TicksPerMillisecond,
            DateTimeOffset.MaxValue.ToUnixTimeMilliseconds());
    }
}
