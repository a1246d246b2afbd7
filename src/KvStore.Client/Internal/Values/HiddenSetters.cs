using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>Lets a contract read private setters, read-only fields and auto-properties without a setter.</summary>
internal static class HiddenSetters
{
    /// <summary>Whether the member is written but not read, although the application has not asked for that.</summary>
    public static bool IsMissing(JsonPropertyInfo member)
    {
        if (member is not { Get: not null, Set: null }) return false;

        // The only condition that leaves a getter without a setter is WhenReading, which .NET 8 lacks.
        var ignore = (member.AttributeProvider as MemberInfo)
            ?.GetCustomAttribute<JsonIgnoreAttribute>();
        return ignore?.Condition.ToString() != "WhenReading";
    }

    public static void AddTo(JsonTypeInfo contract)
    {
        if (contract.Kind != JsonTypeInfoKind.Object) return;

        foreach (var member in contract.Properties.Where(IsMissing)) member.Set = SetterOf(member.AttributeProvider);
    }

    [UnconditionalSuppressMessage("Trimming", "IL2075",
        Justification = "Without the field, a value that needs it is refused when it is written.")]
    private static Action<object, object?>? SetterOf(ICustomAttributeProvider? member) => member switch
    {
        FieldInfo field => field.SetValue,
        PropertyInfo { CanWrite: true } property => property.SetValue,
        PropertyInfo property => SetterOf(property.DeclaringType!.GetField($"<{property.Name}>k__BackingField",
            BindingFlags.Instance | BindingFlags.NonPublic)),
        _ => null,
    };
}
