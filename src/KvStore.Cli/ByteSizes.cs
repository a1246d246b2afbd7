using System.Globalization;

namespace KvStore.Cli;

/// <summary>Parses sizes such as <c>4096</c> and <c>1.5GiB</c>.</summary>
internal static class ByteSizes
{
    private static readonly (string Unit, long Bytes)[] Units =
    [
        ("KiB", 1L << 10), ("MiB", 1L << 20), ("GiB", 1L << 30), ("TiB", 1L << 40),
        ("KB", 1_000), ("MB", 1_000_000), ("GB", 1_000_000_000), ("TB", 1_000_000_000_000), ("B", 1), ("", 1),
    ];

    /// <param name="text">The text to parse, such as <c>10GiB</c>.</param>
    /// <param name="name">The option's name, for the error message.</param>
    /// <exception cref="CommandException">The text is not a size of at least one byte.</exception>
    public static long Parse(string text, string name)
    {
        var (unit, bytes) = Units.First(each => text.EndsWith(each.Unit, StringComparison.OrdinalIgnoreCase));
        return decimal.TryParse(text.AsSpan(0, text.Length - unit.Length), NumberStyles.AllowDecimalPoint,
            CultureInfo.InvariantCulture, out var number) && number <= long.MaxValue / bytes && number * bytes >= 1
            ? (long)(number * bytes)
            : throw new CommandException(ExitCode.Usage,
                $"{name}: '{text}' is not a valid size; expected a value above 0 such as 4096, 500MiB or 10GiB");
    }
}
