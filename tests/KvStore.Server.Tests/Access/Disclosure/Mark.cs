using System.Buffers;
using System.Text;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>A text that is planted in stored data, and found again in any encoding of a response.</summary>
internal sealed class Mark(string text)
{
    /// <summary>It is in the data that no visitor may read, and in no request.</summary>
    public static readonly Mark Secret = new("zq9xk7secretw4v8jp");

    /// <summary>It is in the values that visitors may read, and shows that their calls reach the data.</summary>
    public static readonly Mark Permitted = new("hb3permittedr6m2yc");

    // Two levels, because a cursor in Base64 may itself be sent as bytes in JSON.
    private readonly SearchValues<string> _forms = SearchValues.Create(
        EncodingsOf(text).SelectMany(EncodingsOf).Distinct().ToArray(), StringComparison.Ordinal);

    /// <summary>Returns the surroundings of the first occurrence, or null.</summary>
    public string? FindIn(string response)
    {
        var at = response.AsSpan().IndexOfAny(_forms);
        if (at < 0) return null;

        var surroundings = response[Math.Max(0, at - 50)..Math.Min(response.Length, at + 40)];
        return string.Concat(surroundings.Select(each => each is >= ' ' and <= '~' ? each : '.'));
    }

    public override string ToString() => text;

    private static IEnumerable<string> EncodingsOf(string plain)
    {
        var bytes = Encoding.ASCII.GetBytes(plain);
        yield return plain;
        yield return Convert.ToHexString(bytes);
        yield return Convert.ToHexStringLower(bytes);

        // The text may begin at any position of a Base64 group.
        for (var skipped = 0; skipped < 3; skipped++)
        {
            var groups = Convert.ToBase64String(bytes, skipped, (bytes.Length - skipped) / 3 * 3);
            yield return groups;
            yield return groups.Replace('+', '-').Replace('/', '_');
        }
    }
}
