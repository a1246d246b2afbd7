using KvStore.Client;

namespace KvStore.Collections.Internal;

/// <summary>Validates names. They cannot contain a dot, so the keys of two collections never collide.</summary>
internal static class Names
{
    public static string Validate(string name, string owner)
    {
        ArgumentNullException.ThrowIfNull(name);
        return name.Length > 0 && name.All(character => char.IsAsciiLetterOrDigit(character) || character is '-' or '_')
            ? name
            : throw new KvInvalidArgumentException(
                $"'{name}' is not a valid name of {owner}. Use ASCII letters, digits, '-' and '_'.");
    }
}
