using KvStore.Client;

namespace KvStore.Cli;

/// <summary>
/// The value of <c>--endpoints</c>: a list of endpoints, or a connection string of the SDK. The type is not a record,
/// so that a generated ToString cannot reveal a password.
/// </summary>
internal sealed class ConnectionSettings(string text)
{
    public static readonly ConnectionSettings None = new("");

    /// <summary>The text as it was given, which may contain a password.</summary>
    public string Text => text;

    /// <summary>The connection string's <c>ConnectTimeout</c>, or null if it sets none.</summary>
    public TimeSpan? ConnectTimeout =>
        text.Contains(nameof(ConnectTimeout), StringComparison.OrdinalIgnoreCase) ? ToOptions().ConnectTimeout : null;

    /// <summary>Returns new options with these settings.</summary>
    /// <exception cref="KvInvalidArgumentException">The connection string is malformed.</exception>
    public KvClientOptions ToOptions() => text.Contains('=', StringComparison.Ordinal)
        ? KvClientOptions.Parse(text) : new KvClientOptions { Endpoints = { text } };
}
