using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>Finds the parts of a type, at any depth, that the default contracts would lose.</summary>
internal sealed class TypeSurvey
{
    private const BindingFlags OwnFields =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    private static readonly Type[] Stacks =
    [
        typeof(Stack), typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>),
    ];

    /// <summary>The scalar types that have no <see cref="TypeCode"/>.</summary>
    private static readonly Type[] Scalars =
        [typeof(Guid), typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly), typeof(TimeSpan)];

    private readonly JsonSerializerOptions _original;
    private readonly JsonSerializerOptions _withFields;
    private readonly HashSet<Type> _visited = [];

    /// <summary>Native AOT does not list all fields of a type, so any type may have hidden state there.</summary>
    private bool _mayHideState = !RuntimeFeature.IsDynamicCodeSupported;

    public TypeSurvey(Type type, JsonSerializerOptions original, JsonSerializerOptions withFields)
    {
        _original = original;
        _withFields = withFields;
        Visit(type, place: "The value");
    }

    /// <summary>Whether a value can have public fields, or parts of another type than the declared one.</summary>
    public bool NeedsOwnContract { get; private set; }

    /// <summary>The fields and the members without a setter: their names in the source, by their JSON names.</summary>
    public Dictionary<string, string> DoubtfulMembers { get; } = [];

    /// <summary>
    /// Whether only reading a value back can show that it is stored whole. If a read sets every field, the computed
    /// members follow from them.
    /// </summary>
    public bool NeedsRoundTrip => DoubtfulMembers.Count > 0 && _mayHideState;

    /// <summary>The reason for which no value of the type can be written, or null.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Returns a member that an application has added to a collection class, or null.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed property holds no data.")]
    private static PropertyInfo? FindOwnProperty(Type collection) =>
        Array.Find(collection.GetProperties(BindingFlags.Public | BindingFlags.Instance), property =>
            property is { CanWrite: true, Name: not "Capacity" } and not { Name: "Count", SetMethod.IsPublic: false }
            && property.GetIndexParameters().Length == 0
            && property.DeclaringType?.Namespace?.StartsWith("System.", StringComparison.Ordinal) != true
            && !property.IsDefined(typeof(JsonIgnoreAttribute)));

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed field holds no data.")]
    private static IEnumerable<FieldInfo> FieldsOf(Type? type) =>
        type is null ? [] : type.GetFields(OwnFields).Concat(FieldsOf(type.BaseType));

    /// <summary>
    /// Whether the context was generated only for serialization, so that a modified contract cannot write the type.
    /// Such a contract looks like that of a type without members until it is used.
    /// </summary>
    private static bool IsOpaque(JsonTypeInfo contract)
    {
        if (contract.Properties.Count > 0 || contract.Type.IsAbstract) return false;
        if (contract.CreateObject is not { } create) return true;

        try
        {
            JsonSerializer.Serialize(Stream.Null, create(), contract);
            return false;
        }
        catch (InvalidOperationException)
        {
            return true;
        }
    }

    private static bool Stores(JsonPropertyInfo member, FieldInfo field) =>
        member.AttributeProvider is MemberInfo source && source.DeclaringType == field.DeclaringType
        && (field.Name == source.Name || field.Name == $"<{source.Name}>k__BackingField");

    private static IEnumerable<Type> ElementTypesOf(Type collection)
    {
        if (collection.GetElementType() is { } element) return [element];

        // A class such as `Basket : List<Item>` has no type arguments of its own.
        return collection.BaseType is { } parent
            ? collection.GenericTypeArguments.Concat(ElementTypesOf(parent)) : collection.GenericTypeArguments;
    }

    private void Visit(Type type, string place)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (!_visited.Add(type) || !_original.TryGetTypeInfo(type, out var info)) return;

        NeedsOwnContract |= type == typeof(object);
        _mayHideState |= type == typeof(object);
        if (info.Kind == JsonTypeInfoKind.Object) VisitMembers(info);
        else if (info.Kind != JsonTypeInfoKind.None) VisitCollection(type, place);

        foreach (var derived in info.PolymorphismOptions?.DerivedTypes ?? []) Visit(derived.DerivedType, place);
    }

    private void VisitMembers(JsonTypeInfo original)
    {
        var contract = _withFields.GetTypeInfo(original.Type);
        var members = contract.Properties;
        NeedsOwnContract |= !original.Type.IsSealed && !IsOpaque(contract);

        var restored = members.Where(member => IsRestored(member, original)).ToList();
        _mayHideState |= FieldsOf(original.Type).Any(field => !restored.Exists(member => Stores(member, field)));

        foreach (var member in members.Where(member => member.Get is not null))
        {
            var name = $"{original.Type.Name}.{(member.AttributeProvider as MemberInfo)?.Name ?? member.Name}";
            var isField = original.Properties.All(known => known.Name != member.Name);
            NeedsOwnContract |= isField;

            if (isField || HiddenSetters.IsMissing(member)) DoubtfulMembers.TryAdd(member.Name, name);
            if (member.CustomConverter is null && !member.IsExtensionData) Visit(member.PropertyType, name);
        }
    }

    /// <summary>A read skips fields and hidden setters if one has an unreadable type, which no scalar has.</summary>
    private static bool IsRestored(JsonPropertyInfo member, JsonTypeInfo original)
    {
        if (member.Get is null) return false;
        if (original.Properties.Any(known => known.Name == member.Name && known.Set is not null)) return true;

        var type = Nullable.GetUnderlyingType(member.PropertyType) ?? member.PropertyType;
        var isScalar = Type.GetTypeCode(type) != TypeCode.Object || Scalars.Contains(type);
        var isRead = member.Set is not null || HiddenSetters.IsMissing(member);
        return isScalar && isRead && member.CustomConverter is null;
    }

    private void VisitCollection(Type type, string place)
    {
        if (Stacks.Contains(type.IsGenericType ? type.GetGenericTypeDefinition() : type))
            Refusal ??= $"{place} is a stack, which a read would reverse. Use a list.";
        if (FindOwnProperty(type) is { } property)
            Refusal ??= $"A collection is stored without its own members, such as {type.Name}.{property.Name}. Use a "
                + "class that contains the collection, or mark the member with [JsonIgnore].";

        foreach (var element in ElementTypesOf(type)) Visit(element, place);
    }
}
