using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;

namespace KvStore.Server.Configuration;

/// <summary>
/// One setting as the options type declares it. Parsing, validation and help are all driven by these definitions.
/// </summary>
internal sealed class SettingDefinition
{
    private readonly PropertyInfo _property;
    private readonly SettingAttribute _setting;

    private SettingDefinition(string prefix, PropertyInfo property, SettingAttribute setting, object? fallback)
    {
        (_property, _setting, Default) = (property, setting, fallback);
        Key = prefix + property.Name;
        Unit = IsNumber ? SettingUnit.Of(property.Name) : null;
    }

    /// <summary>The settings of a node, in declaration order.</summary>
    public static IReadOnlyList<SettingDefinition> OfNode { get; } =
        Of(typeof(KvStoreServerOptions), "", new KvStoreServerOptions());

    /// <summary>
    /// Returns the settings of the initial member at a list index, which is a number or the placeholder N.
    /// </summary>
    public static IReadOnlyList<SettingDefinition> OfFounder(string place) =>
        Of(typeof(FounderOptions), $"{nameof(KvStoreServerOptions.Founders)}:{place}:", new FounderOptions());

    public string Key { get; }
    public Type Type => _property.PropertyType;
    public object? Default { get; }
    public string Meaning => _setting.Meaning;
    public int Min => _setting.Min;
    public int Max => _setting.Max;
    public bool IsAddress => Type == typeof(string) && Key.EndsWith("Address", StringComparison.Ordinal);
    public bool IsNumber => Type == typeof(int);

    /// <summary>Whether the setting exists only for tests, so that the help and the manual omit it.</summary>
    public bool IsHidden => Key.StartsWith("Test", StringComparison.Ordinal);

    /// <summary>The allowed values of an enum setting. The list is empty for other settings.</summary>
    public IReadOnlyList<string> Choices =>
        Type.IsEnum ? [.. Enum.GetNames(Type).Select(name => name.ToLowerInvariant())] : [];

    /// <summary>The unit, or null if the setting is not a number or has no unit in its name.</summary>
    public SettingUnit? Unit { get; }

    /// <summary>The default as a user would write it.</summary>
    public string DefaultText => _setting.DefaultText ?? Default switch
    {
        int number when Unit is { } unit => unit.Format(number),
        bool value => value ? "true" : "false",
        Enum value => value.ToString().ToLowerInvariant(),
        null or "" => "",
        IFormattable value => value.ToString(null, CultureInfo.InvariantCulture),
        var value => value.ToString() ?? "",
    };

    /// <summary>The allowed values, as a phrase in Markdown.</summary>
    public string AllowedText => _setting.AllowedText ?? Default switch
    {
        int when Max == int.MaxValue => $"{Format(Min)} or more",
        int => $"{Format(Min)} to {Format(Max)}",
        ulong => "1 or more",
        double => "0 to below 0.5",
        bool => "`true` or `false`",
        Enum => $"`{string.Join("`, `", Choices.SkipLast(1))}` or `{Choices[^1]}`",
        _ => IsAddress ? "`HOST:PORT`" : "any text",
    };

    public object? Get(object options) => _property.GetValue(options);

    public void Set(object options, object value) => _property.SetValue(options, value);

    private string Format(int number) => Unit?.Format(number) ?? number.ToString(CultureInfo.InvariantCulture);

    private static List<SettingDefinition> Of(
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] Type type, string prefix,
        object defaults) =>
    [
        .. from property in type.GetProperties()
           let setting = property.GetCustomAttribute<SettingAttribute>()
           where setting is not null
           select new SettingDefinition(prefix, property, setting, property.GetValue(defaults)),
    ];
}
