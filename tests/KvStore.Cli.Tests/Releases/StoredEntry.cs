using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Tests.Releases;

/// <summary>
/// A key as the releases have recorded it. Each part is a line of <c>kvctl scan -o json</c>, such as
/// <c>"version": 1</c>.
/// </summary>
internal sealed partial record StoredEntry(string Key, string Value, string ModRevision, string Version)
{
    /// <summary>The key without the name of its field and without quotes.</summary>
    public string Name => Key[(Key.IndexOf(": ", StringComparison.Ordinal) + 2)..].Trim('"');

    /// <summary>Reads kvctl's output or a recording of it, and ignores all other fields.</summary>
    public static List<StoredEntry> Parse(IEnumerable<string> lines) =>
    [
        .. lines.Where(line => RecordedField().IsMatch(line)).Select(line => line.Trim(' ', ','))
            .Chunk(4).Select(fields => new StoredEntry(fields[0], fields[1], fields[2], fields[3])),
    ];

    /// <summary>Returns the SHA-256 of the entries' lines, which a release has recorded for large data.</summary>
    public static string HashOf(IEnumerable<StoredEntry> entries, string indent)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var line in entries.SelectMany(each => new[] { each.Key, each.Value, each.ModRevision, each.Version }))
            hash.AppendData(Encoding.UTF8.GetBytes($"{indent}{line}\n"));
        return Convert.ToHexStringLower(hash.GetHashAndReset());
    }

    [GeneratedRegex("""^ *"(key|value|mod_revision|version)(_base64)?": """)]
    private static partial Regex RecordedField();
}
