using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Edits;

/// <summary>Follows the objects of a model through an edit. It reads them through their JSON contracts.</summary>
internal static class ObjectIdentity
{
    /// <summary>Gives each node of a model's JSON the object that it was written from.</summary>
    public static void Attach(ModelNode root, object? value, JsonTypeInfo contract) =>
        Attach(root, value, contract.Type, contract.Options);

    /// <summary>
    /// Gives each part that is still the same object its origin. An object that had two places has none.
    /// </summary>
    public static void LinkOrigins(ModelNode before, ModelNode after)
    {
        var places = new Dictionary<object, ModelNode?>(ReferenceEqualityComparer.Instance);
        foreach (var node in before.Walk())
            if (node.Instance is { } instance && !places.TryAdd(instance, node)) places[instance] = null;

        foreach (var node in after.Walk().Skip(1))
        {
            if (node.Instance is null || places.GetValueOrDefault(node.Instance) is not { } origin) continue;

            node.Origin = origin;
            origin.IsReused = true;
        }
    }

    private static void Attach(ModelNode node, object? value, Type declared, JsonSerializerOptions options)
    {
        if (!node.IsContainer || value is null) return;
        if (value is not ValueType) node.Instance = value;

        switch (FindContract(value, declared, options))
        {
            case { Kind: JsonTypeInfoKind.Object } contract:
                AttachProperties(node, value, contract);
                break;
            case { Kind: JsonTypeInfoKind.Dictionary } contract when value is IDictionary dictionary:
                AttachContents([.. node.Members.Values], dictionary.Values, contract);
                break;
            case { Kind: JsonTypeInfoKind.Enumerable } contract when value is IEnumerable items:
                if (!MayBeQuery(items, contract.Type)) AttachContents(node.Items, items, contract);
                break;
        }
    }

    private static void AttachProperties(ModelNode node, object value, JsonTypeInfo contract)
    {
        foreach (var property in contract.Properties)
        {
            if (property is not { Get: { } getValue, CustomConverter: null, IsExtensionData: false }) continue;
            if (node.Members.GetValueOrDefault(property.Name) is { IsContainer: true } member)
                Attach(member, getValue(value), property.PropertyType, contract.Options);
        }
    }

    private static void AttachContents(ModelNode[] nodes, IEnumerable collection, JsonTypeInfo contract)
    {
        if (!nodes.Any(node => node.IsContainer)) return;
        object?[] contents = [.. collection.Cast<object?>()];
        if (contents.Length != nodes.Length) return;

        var type = contract.Type.GetElementType() ?? contract.Type.GenericTypeArguments.LastOrDefault(typeof(object));
        foreach (var (node, content) in nodes.Zip(contents)) Attach(node, content, type, contract.Options);
    }

    /// <summary>Returns the contract with which the serializer has written the value.</summary>
    private static JsonTypeInfo? FindContract(object value, Type declared, JsonSerializerOptions options)
    {
        var actual = value.GetType();
        var usesActualType = declared == typeof(object) || declared.IsValueType || !declared.IsInstanceOfType(value);
        if (!options.TryGetTypeInfo(usesActualType ? actual : declared, out var contract)) return null;

        var isDerived = contract.PolymorphismOptions?.DerivedTypes.Any(each => each.DerivedType == actual) == true;
        return isDerived && options.TryGetTypeInfo(actual, out var derived) ? derived : contract;
    }

    /// <summary>A deferred query would run again, and could return other objects than those in the JSON.</summary>
    private static bool MayBeQuery(IEnumerable items, Type type) =>
        items is not ICollection && type.IsGenericType && type.GetGenericTypeDefinition() == typeof(IEnumerable<>);
}
