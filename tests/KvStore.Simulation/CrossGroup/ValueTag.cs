using System.Globalization;

namespace KvStore.Simulation.CrossGroup;

/// <summary>A stored value has the form "payload@id", so that the checks know which write it came from.</summary>
internal static class ValueTag
{
    private const char Separator = '@';

    public static string Add(string payload, long id) => $"{payload}{Separator}{id}";

    public static string PayloadOf(string value) => value[..value.LastIndexOf(Separator)];

    /// <summary>
    /// Returns the id of the write that stored the value, or null for a deletion or an untagged value.
    /// </summary>
    public static long? WriterOf(string? value) => value?.LastIndexOf(Separator) is int at and >= 0
        ? long.Parse(value.AsSpan(at + 1), CultureInfo.InvariantCulture) : null;
}
