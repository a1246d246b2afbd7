using System.Buffers;
using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Applies the changes that a program has made to its model of a record, and keeps the rest of the record. The trees
/// <c>before</c> and <c>after</c> are the JSON of the model, and lack the members that it does not declare.
/// </summary>
internal sealed class JsonEdit
{
    private readonly Utf8JsonWriter _json;
    private readonly ModelNode _before;
    private readonly ModelNode _after;
    private (ILookup<string, ModelNode> Before, ILookup<string, ModelNode> After)? _elements;

    /// <summary>Whether the result has an object that continues none, and so may be the copy of any element.</summary>
    private bool _hasNewObject;

    private JsonEdit(Utf8JsonWriter json, ModelNode before, ModelNode after)
    {
        _json = json;
        _before = before;
        _after = after;
    }

    /// <exception cref="UnclearElementException">It is unclear which element keeps an undeclared member.</exception>
    public static KvBytes Apply(JsonElement stored, ModelNode before, ModelNode after)
    {
        before.Record = stored;
        ObjectIdentity.LinkOrigins(before, after);

        var result = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(result))
        {
            var edit = new JsonEdit(json, before, after);
            edit.Write(before, after);
            edit.CheckRemovals();
        }
        return result.WrittenMemory;
    }

    private static string LabelOf(ModelNode element) => element.Id is { } id ? $"id:{id}" : element.Text;

    private static ILookup<string, ModelNode> ElementsByLabel(ModelNode root) =>
        root.Walk().Where(node => node.IsElement).ToLookup(LabelOf);

    /// <summary>Beside a new object, a missing element may have been copied instead of removed.</summary>
    private void CheckRemovals()
    {
        if (!_hasNewObject) return;

        foreach (var element in _before.Walk().Where(node => node is { IsElement: true, IsContinued: false }))
            element.RequireDeclared();
    }

    /// <summary>An element has moved if another has its position, and its id or value has not become rarer.</summary>
    private bool HasMoved(ModelNode old, ModelNode successor)
    {
        var (before, after) = _elements ??= (ElementsByLabel(_before), ElementsByLabel(_after));
        var label = LabelOf(old);

        return label != LabelOf(successor) && after[label].Count() >= before[label].Count();
    }

    /// <summary>The origin of an object takes precedence over the counterpart in its place.</summary>
    private void Write(ModelNode? counterpart, ModelNode after)
    {
        if ((after.Origin ?? counterpart) is { Stored: { ValueKind: not JsonValueKind.Undefined } stored } before)
            Merge(stored, before, after);
        else Add(after);
    }

    private void Merge(JsonElement stored, ModelNode before, ModelNode after)
    {
        var kind = stored.ValueKind == before.Kind && before.Kind == after.Kind ? after.Kind : JsonValueKind.Undefined;
        // Only objects and arrays have parts that the model may have omitted.
        var hasParts = kind == JsonValueKind.Array
            && stored.EnumerateArray().Any(item => item.ValueKind is JsonValueKind.Object or JsonValueKind.Array);
        before.IsContinued |= before.Kind == after.Kind;

        if (kind == JsonValueKind.Object) MergeMembers(stored, before, after);
        else if (before.Text == after.Text && KeepsObjects(before, after)) Keep(stored, before);
        else if (hasParts && before.StoredItems.Length > 0) MergeItems(before, after);
        else Add(after);
    }

    private void Keep(JsonElement stored, ModelNode before)
    {
        foreach (var node in before.Walk()) node.IsContinued = true;
        Copy(stored);
    }

    /// <summary>A new value can contain elements that the edit has moved into it.</summary>
    private void Add(ModelNode after)
    {
        var nodes = after.Walk();
        if (nodes.Skip(1).All(node => node.Origin is null))
        {
            _hasNewObject |= nodes.Exists(node => node.Kind == JsonValueKind.Object);
            Copy(after.Json);
        }
        else if (after.Kind == JsonValueKind.Array)
        {
            _json.WriteStartArray();
            foreach (var item in after.Items) Write(null, item);
            _json.WriteEndArray();
        }
        else
        {
            _hasNewObject = true;
            _json.WriteStartObject();
            foreach (var member in after.Children)
            {
                _json.WritePropertyName(member.Name);
                Write(null, member);
            }
            _json.WriteEndObject();
        }
    }

    private void MergeMembers(JsonElement storedObject, ModelNode before, ModelNode after)
    {
        var stored = new Dictionary<string, JsonElement>(StringComparer.Ordinal);
        foreach (var member in storedObject.EnumerateObject()) stored[member.Name] = member.Value;
        var unwritten = new Dictionary<string, ModelNode>(after.Members, StringComparer.Ordinal);
        // The default serializer reads names in any case. A member that it has read in another case keeps its spelling.
        var respelled = before.Members.Keys.Where(name => !stored.ContainsKey(name))
            .ToLookup(name => name, StringComparer.OrdinalIgnoreCase);

        _json.WriteStartObject();
        foreach (var (storedName, value) in stored)
        {
            var name = before.Members.ContainsKey(storedName) || unwritten.ContainsKey(storedName)
                ? storedName : respelled[storedName].FirstOrDefault(storedName);
            var old = before.Members.GetValueOrDefault(name);
            if (!unwritten.Remove(name, out var current) && old is not null) continue;

            _json.WritePropertyName(storedName);
            if (current is null) Copy(value);
            else Write(old, current);
        }

        foreach (var (name, member) in unwritten)
        {
            // A member that was absent stays so, although the model writes it as null.
            var isDefault = before.Members.GetValueOrDefault(name)?.Text == member.Text;
            if (isDefault && member.Kind == JsonValueKind.Null) continue;

            _json.WritePropertyName(name);
            if (isDefault) Copy(member.Json);
            else Write(null, member);
        }
        _json.WriteEndObject();
    }

    private void MergeItems(ModelNode before, ModelNode after)
    {
        var matching = new ElementMatching(before.Items, after.Items, HasMoved);
        var sources = new Dictionary<ModelNode, ModelNode>(matching.Sources);

        // These pairs pass on no undeclared member. They only keep the stored digits of equal values.
        var spares = matching.FindGone().Where(old => !old.IsReused && old.IsFullyDeclared);
        foreach (var (item, spare) in matching.FindAdded().Zip(spares))
        {
            sources[item] = spare;
            _hasNewObject |= item.IsContainer;
        }

        _json.WriteStartArray();
        foreach (var item in after.Items) Write(sources.GetValueOrDefault(item), item);
        _json.WriteEndArray();
    }

    /// <summary>Equal JSON can hide an exchange of objects that differ only in their undeclared members.</summary>
    private static bool KeepsObjects(ModelNode before, ModelNode after) => (after.Origin ?? before) == before
        && before.Children.Zip(after.Children).All(pair => KeepsObjects(pair.First, pair.Second));

    private void Copy(JsonElement value) => _json.WriteRawValue(value.GetRawText(), skipInputValidation: true);
}
