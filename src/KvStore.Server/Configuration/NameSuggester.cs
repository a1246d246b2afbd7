using KvStore.Shared.Text;

namespace KvStore.Server.Configuration;

/// <summary>Suggests a known name for a misspelt one.</summary>
internal static class NameSuggester
{
    /// <summary>
    /// Returns the most similar known name, or null if none is similar enough. Case, '-' and '_' are ignored, so that
    /// KVSTORE_DATA_DIRECTORY suggests DataDirectory.
    /// </summary>
    public static string? Of(string written, IEnumerable<string> known)
    {
        var wanted = Plain(written);
        var (name, distance) =
            known.Select(name => (name, EditDistance.Between(wanted, Plain(name)))).MinBy(pair => pair.Item2);
        return distance <= Math.Max(1, wanted.Length / 4) ? name : null;
    }

    private static string Plain(string name) =>
        string.Concat(name.Where(c => c is not ('-' or '_'))).ToUpperInvariant();
}
