using System.Globalization;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Internal.Configuration;

/// <summary>Reads the settings of a client by name, without reflection.</summary>
/// <param name="find">Returns the text of a setting, or null if it is not set.</param>
/// <param name="source">The text that precedes the name of a setting in an error message.</param>
internal sealed class ClientSettings(Func<string, string?> find, string source)
{
    private static readonly (string Unit, double Milliseconds)[] Units = [("ms", 1), ("s", 1000), ("m", 60_000),
        ("h", 3_600_000)];

    /// <summary>
    /// The names of all settings, which are the names that <see cref="Fill(KvClientOptions)"/> looks up.
    /// </summary>
    public static IReadOnlyList<string> Names { get; } = ListNames();

    /// <exception cref="KvInvalidArgumentException">A setting is malformed.</exception>
    public static void Fill(KvClientOptions options, IConfiguration configuration)
    {
        new ClientSettings(name => configuration[name],
            configuration is IConfigurationSection section ? $"{section.Path}:" : "").Fill(options);
        foreach (var endpoint in configuration.GetSection(nameof(options.Endpoints)).GetChildren())
            AddEndpoint(options, endpoint.Value);
    }

    /// <exception cref="KvInvalidArgumentException">A setting is malformed.</exception>
    public void Fill(KvClientOptions options)
    {
        AddEndpoint(options, find(nameof(options.Endpoints)));
        options.Timeout = Time(nameof(options.Timeout)) ?? options.Timeout;
        options.ConnectTimeout = Time(nameof(options.ConnectTimeout)) ?? options.ConnectTimeout;
        options.AttemptTimeout = Time(nameof(options.AttemptTimeout)) ?? options.AttemptTimeout;
        options.BackoffMin = Time(nameof(options.BackoffMin)) ?? options.BackoffMin;
        options.BackoffMax = Time(nameof(options.BackoffMax)) ?? options.BackoffMax;
        options.AuthorityFile = find(nameof(options.AuthorityFile)) ?? options.AuthorityFile;
        options.CertificateFile = find(nameof(options.CertificateFile)) ?? options.CertificateFile;
        options.KeyFile = find(nameof(options.KeyFile)) ?? options.KeyFile;
        options.User = find(nameof(options.User)) ?? options.User;
        options.Password = find(nameof(options.Password)) ?? options.Password;
        options.PasswordFile = find(nameof(options.PasswordFile)) ?? options.PasswordFile;
        options.TokenFile = find(nameof(options.TokenFile)) ?? options.TokenFile;
        options.Prefix = find(nameof(options.Prefix)) ?? options.Prefix;
        options.DefaultKeyspace = find(nameof(options.DefaultKeyspace)) ?? options.DefaultKeyspace;
        options.LockScope = Choice<KvLockScope>(nameof(options.LockScope)) ?? options.LockScope;
        options.TraceContent = Choice<KvTraceContent>(nameof(options.TraceContent)) ?? options.TraceContent;
        options.Transport = Choice<KvTransport>(nameof(options.Transport)) ?? options.Transport;
        options.SimulatedRegion = find(nameof(options.SimulatedRegion)) ?? options.SimulatedRegion;
    }

    private static void AddEndpoint(KvClientOptions options, string? endpoint)
    {
        if (!string.IsNullOrWhiteSpace(endpoint)) options.Endpoints.Add(endpoint);
    }

    private static List<string> ListNames()
    {
        List<string> names = [];
        new ClientSettings(name =>
        {
            names.Add(name);
            return null;
        }, "").Fill(new KvClientOptions());
        return names;
    }

    private T? Choice<T>(string name) where T : struct, Enum
    {
        if (find(name) is not { Length: > 0 } text) return null;
        return Enum.TryParse<T>(text, ignoreCase: true, out var value) && Enum.IsDefined(value)
            ? value : throw Malformed(name, text, $"one of {string.Join(", ", Enum.GetNames<T>())}");
    }

    private TimeSpan? Time(string name)
    {
        if (find(name)?.Trim() is not { Length: > 0 } text) return null;
        // A colon is required, because TimeSpan would parse a plain number as days.
        if (text.Contains(':', StringComparison.Ordinal)
            && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time))
            return time;
        foreach (var (unit, milliseconds) in Units)
        {
            if (text.EndsWith(unit, StringComparison.OrdinalIgnoreCase)
                && double.TryParse(text.AsSpan(0, text.Length - unit.Length),
                    NumberStyles.AllowDecimalPoint | NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture,
                    out var number)
                && number * milliseconds <= KvClientOptions.TimeoutMax.TotalMilliseconds)
                return TimeSpan.FromMilliseconds(number * milliseconds);
        }
        throw Malformed(name, text, "a duration of at most 24 hours, such as 00:00:05, 5s or 250ms");
    }

    private KvInvalidArgumentException Malformed(string name, string text, string expected) =>
        new($"{source}{name} is '{text}'; it must be {expected}.");
}
