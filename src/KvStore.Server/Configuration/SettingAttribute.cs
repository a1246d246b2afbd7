namespace KvStore.Server.Configuration;

/// <summary>
/// Marks a property as a setting, which is then parsed, validated, and documented in <c>--help</c> and in the manual.
/// </summary>
/// <param name="meaning">The description, as full sentences in Markdown.</param>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class SettingAttribute(string meaning) : Attribute
{
    public string Meaning => meaning;

    /// <summary>The bounds of an integer, in the unit of the setting's name.</summary>
    public int Min { get; init; } = 1;
    public int Max { get; init; } = int.MaxValue;

    /// <summary>Describes a default that is computed, or whose value needs an explanation.</summary>
    public string? DefaultText { get; init; }

    /// <summary>Describes the allowed values of a text setting.</summary>
    public string? AllowedText { get; init; }
}
