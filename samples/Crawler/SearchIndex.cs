using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace Samples;

/// <summary>An inverted index with one key per word and page, so a prefix search is one scan.</summary>
public sealed partial class SearchIndex(IKvClient client)
{
    /// <summary>Replaces the words of a page as part of the caller's transaction.</summary>
    public static async Task UpdateAsync(IKvTransactionContext tx, string path, string text)
    {
        var words = Word().Matches(text).Select(word => word.Value.ToLowerInvariant()).ToHashSet();
        var before = await tx.GetValueAsync<HashSet<string>>($"pages/{path}") ?? [];
        foreach (var word in before.Except(words)) tx.Delete($"words/{word} {path}");
        foreach (var word in words.Except(before)) tx.Put($"words/{word} {path}", path);
        tx.Put($"pages/{path}", words);
    }

    /// <summary>Returns the paths of the pages that contain a word with this prefix, sorted by that word.</summary>
    public async Task<List<string>> SearchAsync(string prefix) =>
        await client.ScanAsync(KvRange.Prefix($"words/{prefix.ToLowerInvariant()}"))
            .Select(entry => entry.ValueText).Distinct().ToListAsync();

    [GeneratedRegex(@"\b\w{1,40}\b")]
    private static partial Regex Word();
}
