using System.Text;
using System.Text.Json;

namespace KvStore.Cli.Exchange;

/// <summary>
/// The fields of an entry in one import format. Any other field is refused, because it may mean that the input has
/// another format, whose values would be stored wrongly.
/// </summary>
/// <param name="names">At most 32 names.</param>
internal sealed class KnownFields(params string[] names)
{
    private readonly byte[][] _names = [.. names.Select(Encoding.UTF8.GetBytes)];

    /// <exception cref="FormatException">The object has an unknown or a repeated field.</exception>
    public void Check(JsonElement json)
    {
        var seen = 0;
        foreach (var field in json.EnumerateObject())
        {
            var index = 0;
            while (index < _names.Length && !field.NameEquals(_names[index])) index++;
            if (index == _names.Length) throw Unknown(field.Name);
            if ((seen & (1 << index)) != 0) throw new FormatException($"the field '{field.Name}' appears twice");
            seen |= 1 << index;
        }
    }

    /// <exception cref="FormatException">The name is unknown.</exception>
    public void Check(string name)
    {
        if (!names.Contains(name)) throw Unknown(name);
    }

    private FormatException Unknown(string name) =>
        new($"unknown field '{name}'; the fields of this format are {string.Join(", ", names)}");
}
