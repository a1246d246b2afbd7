using KvStore.Client;

namespace KvStore.Shared;

/// <summary>Validates the prefix under which an integration stores its keys.</summary>
internal static class KeyPrefix
{
    /// <summary>
    /// Returns the prefix if it is valid. All keys under a valid prefix are in one range, so one scan reads a
    /// consistent snapshot of them and one transaction can write them.
    /// </summary>
    /// <exception cref="KvInvalidArgumentException">The prefix does not end with a slash, or starts with one.
    /// </exception>
    public static string Validate(string? prefix) => prefix is [not '/', .., '/']
        ? prefix
        : throw new KvInvalidArgumentException($"The prefix '{prefix}' must end with '/' and not start with '/'.");
}
