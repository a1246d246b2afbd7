namespace KvStore.Server.Configuration;

/// <summary>
/// Thrown when a setting is invalid. The message is a single line, and the server program exits with code 2.
/// </summary>
/// <param name="source">The origin of the setting, such as a file name or "command line".</param>
/// <param name="key">The name of the setting.</param>
/// <param name="value">The rejected value, or null to omit it from the message.</param>
/// <param name="expected">The reason for the rejection, or the expected form.</param>
public sealed class ConfigurationException(string source, string key, string? value, string expected)
    : Exception($"{source}: {key}{(value is null ? "" : $" = '{value}'")}: {expected}".ReplaceLineEndings(" "));
