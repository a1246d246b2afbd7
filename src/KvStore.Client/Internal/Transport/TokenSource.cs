using System.Text.Json;
using KvStore.Shared.Text;

namespace KvStore.Client.Internal.Transport;

/// <summary>Obtains the token of an identity provider from a file or a callback.</summary>
internal sealed class TokenSource
{
    /// <summary>A file is read again after this time, so that a replaced token takes effect.</summary>
    private static readonly TimeSpan FileInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan UnknownExpiryInterval = TimeSpan.FromMinutes(1);

    private readonly KvClientOptions _options;
    private volatile string? _lastRead;

    private TokenSource(KvClientOptions options)
    {
        _options = options;
        if (options.TokenFile is { Length: > 0 } path) _ = Read(path);
    }

    /// <summary>Returns null if the options have no token. A token file must be readable already.</summary>
    /// <exception cref="KvInvalidArgumentException">The token file cannot be used.</exception>
    public static TokenSource? Open(KvClientOptions options) => options.HasToken ? new TokenSource(options) : null;

    /// <summary>Returns the token, and the time for which it may be used without asking the source again.</summary>
    public async Task<(string Token, TimeSpan Use)> GetAsync(CancellationToken cancellationToken)
    {
        if (_options.TokenProvider is not { } provider) return (Read(_options.TokenFile!), FileInterval);
        var token = Checked(await provider(cancellationToken).ConfigureAwait(false), "The result of TokenProvider");
        return (token, (ExpiryOf(token) - _options.TimeProvider.GetUtcNow()) / 2 ?? UnknownExpiryInterval);
    }

    private string Read(string path)
    {
        try
        {
            // An empty file keeps the last token, because it is being rewritten, or is a pipe that was read already.
            var text = TextFile.Read(path, InputLimits.SecretBytesMax);
            return _lastRead = Checked(text.Length > 0 ? text : _lastRead, $"The token file {path}");
        }
        catch (TextInputException e)
        {
            throw new KvInvalidArgumentException($"The token file {path} cannot be read: {e.Message}",
                KvOutcome.NotApplied, e);
        }
    }

    private static string Checked(string? text, string source) =>
        text?.Trim() is { Length: > 0 } token && token.Contains('.', StringComparison.Ordinal)
        && token.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-' or '_' or '=')
            ? token : throw new KvInvalidArgumentException($"{source} must contain one JWT and nothing else.");

    /// <summary>Returns the claim <c>exp</c>, or null if it cannot be read. Only a node judges the token.</summary>
    private static DateTimeOffset? ExpiryOf(string token)
    {
        var text = token.Split('.')[1].Replace('-', '+').Replace('_', '/');
        try
        {
            var bytes = Convert.FromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='));
            using var payload = JsonDocument.Parse(bytes);
            return payload.RootElement.TryGetProperty("exp", out var expiry)
                ? DateTimeOffset.FromUnixTimeSeconds(expiry.GetInt64()) : null;
        }
        catch (Exception e) when (e is FormatException or JsonException or InvalidOperationException
            or ArgumentOutOfRangeException)
        {
            return null;
        }
    }
}
