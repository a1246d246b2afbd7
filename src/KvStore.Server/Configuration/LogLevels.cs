using Microsoft.Extensions.Logging;

namespace KvStore.Server.Configuration;

/// <summary>The minimum log level per category, such as <c>info,KvStore.Node=debug</c>. Immutable.</summary>
internal sealed class LogLevels
{
    private static readonly (string Name, LogLevel Level)[] Names = [("debug", LogLevel.Debug),
        ("info", LogLevel.Information), ("warn", LogLevel.Warning), ("fail", LogLevel.Error),
        ("crit", LogLevel.Critical)];
    private readonly LogLevel _usual;

    /// <summary>The overrides per category, with the longest category name first.</summary>
    private readonly (string Category, LogLevel Level)[] _exceptions;

    private LogLevels(LogLevel usual, IEnumerable<(string Category, LogLevel Level)> exceptions) =>
        (_usual, _exceptions) = (usual, [.. exceptions.OrderByDescending(each => each.Category.Length)]);

    /// <summary>Returns null if the text is invalid. <paramref name="expected"/> describes the valid format.</summary>
    public static LogLevels? Parse(string text, out string expected)
    {
        expected = "expected a level (debug, info, warn, fail or crit), optionally followed by comma-separated "
            + "CATEGORY=LEVEL overrides";
        LogLevel? usual = null;
        var exceptions = new List<(string, LogLevel)>();
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries))
        {
            var equals = part.IndexOf('=', StringComparison.Ordinal);
            if (LevelOf(part[(equals + 1)..].Trim()) is not { } level || equals == 0) return null;
            if (equals > 0) exceptions.Add((part[..equals].Trim(), level));
            else if (usual is null) usual = level;
            else return null;
        }

        return new LogLevels(usual ?? LogLevel.Information, exceptions);
    }

    /// <param name="category">The logger's category. An override also applies to all subcategories.</param>
    /// <param name="level">The level of the message.</param>
    public bool Allows(string? category, LogLevel level)
    {
        foreach (var (prefix, from) in _exceptions)
            if (category is not null && category.StartsWith(prefix, StringComparison.Ordinal)
                && (category.Length == prefix.Length || category[prefix.Length] == '.'))
                return level >= from;
        return level >= _usual;
    }

    private static LogLevel? LevelOf(string name)
    {
        foreach (var (known, level) in Names)
            if (string.Equals(known, name, StringComparison.OrdinalIgnoreCase)) return level;
        return null;
    }
}
