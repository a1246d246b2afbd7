using System.Globalization;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Internal.Configuration;

/// <summary>Reads the settings of a client by name, without reflection.</summary>
internal sealed class OptionsFromConfiguration(IConfiguration configuration)
{
    private static readonly (string Unit, double Milliseconds)[] Units = [("ms", 1), ("s", 1000), ("m", 60_000),
        ("h", 3_600_000)];

    /// <exception cref="KvInvalidArgumentException">A setting is malformed.</exception>
    public void Fill(KvClientOptions options)
    {
        var endpoints = configuration.GetSection(nameof(options.Endpoints));
        foreach (var endpoint in endpoints.GetChildren().Select(child => child.Value).Prepend(endpoints.Value))
            if (!string.IsNullOrWhiteSpace(endpoint)) options.Endpoints.Add(endpoint);
        options.Timeout = Time(nameof(options.Timeout)) ?? options.Timeout;
        options.ConnectTimeout = Time(nameof(options.ConnectTimeout)) ?? options.ConnectTimeout;
        options.AttemptTimeout = Time(nameof(options.AttemptTimeout)) ?? options.AttemptTimeout;
        options.BackoffMin = Time(nameof(options.BackoffMin)) ?? options.BackoffMin;
        options.BackoffMax = Time(nameof(options.BackoffMax)) ?? options.BackoffMax;
        options.AuthorityFile = configuration[nameof(options.AuthorityFile)] ?? options.AuthorityFile;
        options.CertificateFile = configuration[nameof(options.CertificateFile)] ?? options.CertificateFile;
        options.KeyFile = configuration[nameof(options.KeyFile)] ?? options.KeyFile;
        options.User = configuration[nameof(options.User)] ?? options.User;
        options.Password = configuration[nameof(options.Password)] ?? options.Password;
        options.DefaultKeyspace = configuration[nameof(options.DefaultKeyspace)] ?? options.DefaultKeyspace;
        options.TraceContent = Choice<KvTraceContent>(nameof(options.TraceContent)) ?? options.TraceContent;
        options.Transport = Choice<KvTransport>(nameof(options.Transport)) ?? options.Transport;
    }

    private T? Choice<T>(string name) where T : struct, Enum
    {
        if (configuration[name] is not { Length: > 0 } text) return null;
        return Enum.TryParse<T>(text, ignoreCase: true, out var value) && Enum.IsDefined(value)
            ? value : throw Malformed(name, text, $"one of {string.Join(", ", Enum.GetNames<T>())}");
    }

    private TimeSpan? Time(string name)
    {
        if (configuration[name]?.Trim() is not { Length: > 0 } text) return null;
        // A number alone would be days.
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

    private KvInvalidArgumentException Malformed(string name, string text, string expected)
    {
        var path = configuration is IConfigurationSection section ? $"{section.Path}:{name}" : name;
        return new KvInvalidArgumentException($"{path} is '{text}'; it must be {expected}.");
    }
}
