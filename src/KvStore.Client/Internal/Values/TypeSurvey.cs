using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>Finds the parts of a type, at any depth, that the default contracts would lose.</summary>
internal sealed class TypeSurvey
{
    private static readonly Type[] Stacks =
    [
        typeof(Stack), typeof(Stack<>), typeof(ConcurrentStack<>), typeof(ImmutableStack<>), typeof(IImmutableStack<>),
    ];

    private readonly JsonSerializerOptions _original;
    private readonly JsonSerializerOptions _withFields;
    private readonly HashSet<Type> _visited = [];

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

    /// <summary>The reason for which no value of the type can be written, or null.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Returns a member that an application has added to a collection class, or null.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed property holds no data.")]
    private static PropertyInfo? FindOwnProperty(Type collection) =>
        Array.Find(collection.GetProperties(BindingFlags.Public | BindingFlags.Instance), property =>
            property is { CanWrite: true, Name: not "Capacity" }
            && property.GetIndexParameters().Length == 0
            && property.DeclaringType?.Namespace?.StartsWith("System.", StringComparison.Ordinal) != true
            && !property.IsDefined(typeof(JsonIgnoreAttribute)));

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
        if (info.Kind == JsonTypeInfoKind.Object) VisitMembers(info);
        else if (info.Kind != JsonTypeInfoKind.None) VisitCollection(type, place);

        foreach (var derived in info.PolymorphismOptions?.DerivedTypes ?? []) Visit(derived.DerivedType, place);
    }

    private void VisitMembers(JsonTypeInfo original)
    {
        var members = _withFields.GetTypeInfo(original.Type).Properties;
        // A context that was generated only for serialization describes no members, and cannot be modified.
        var isOpaque = members.Count == 0 && original is { CreateObject: null, Type.IsAbstract: false };
        NeedsOwnContract |= !original.Type.IsSealed && !isOpaque;

        foreach (var member in members.Where(member => member.Get is not null))
        {
            var name = $"{original.Type.Name}.{(member.AttributeProvider as MemberInfo)?.Name ?? member.Name}";
            var isField = original.Properties.All(known => known.Name != member.Name);
            NeedsOwnContract |= isField;

            if (isField || HiddenSetters.IsMissing(member)) DoubtfulMembers.TryAdd(member.Name, name);
            if (member.CustomConverter is null && !member.IsExtensionData) Visit(member.PropertyType, name);
        }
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
