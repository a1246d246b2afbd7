using System.Globalization;

namespace KvStore.Client.Internal;

/// <summary>A node's address as it is given in the client's options.</summary>
internal readonly record struct Endpoint(string Scheme, string Address)
{
    /// <summary>
    /// Parses a comma-separated list of endpoints. An entry that is only a port inherits the scheme and host of the
    /// previous entry.
    /// </summary>
    /// <param name="endpoints">The list to parse.</param>
    /// <param name="scheme">The scheme for endpoints that do not specify one.</param>
    /// <exception cref="KvInvalidArgumentException">An endpoint is malformed.</exception>
    public static IEnumerable<Endpoint> Parse(string endpoints, string scheme = "http")
    {
        var parsed = new List<Endpoint>();
        foreach (var text in endpoints.Split(',',
            StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (parsed.Count > 0
                && ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port))
            {
                var before = parsed[^1];
                parsed.Add(before with { Address = $"{before.Address[..before.Address.LastIndexOf(':')]}:{port}" });
                continue;
            }
            var whole = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
            if (!Uri.TryCreate(whole, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https")
                || uri.Host.Length == 0 || !HasPort(whole) || uri.PathAndQuery is not "/")
                throw new KvInvalidArgumentException(
                    $"'{text}' is not a valid endpoint. Expected HOST:PORT, http://HOST:PORT or https://HOST:PORT.");
            parsed.Add(new Endpoint(uri.Scheme, $"{uri.Host}:{uri.Port}"));
        }
        return parsed;
    }

    /// <summary>Whether the text is a valid address of the form <c>host:port</c>.</summary>
    public static bool IsAddress(string text) =>
        Uri.TryCreate($"http://{text}", UriKind.Absolute, out var uri) && uri.PathAndQuery == "/"
            && HasPort($"http://{text}");

    private static bool HasPort(string url)
    {
        var authority = url.AsSpan(url.IndexOf("://", StringComparison.Ordinal) + 3).TrimEnd('/');
        var colon = authority.LastIndexOf(':');
        return colon > 0
            && ushort.TryParse(authority[(colon + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out _);
    }
}
