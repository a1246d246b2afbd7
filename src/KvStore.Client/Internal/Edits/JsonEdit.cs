using System.Buffers;
using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// Applies the changes that a program has made to its model of a record, and keeps the rest of the record. The trees
/// <c>before</c> and <c>after</c> are the JSON of the model, and lack the members that it does not declare.
/// </summary>
internal sealed class JsonEdit
{
    private readonly Dictionary<(int Parent, string Name), int> _paths = [];
    private readonly Utf8JsonWriter _json;
    private readonly MoveCheck _moves;

    private JsonEdit(Utf8JsonWriter json)
    {
        _json = json;
        _moves = new MoveCheck(ProfileOf);
    }

    /// <exception cref="UnclearElementException">It is unclear which element keeps an undeclared member.</exception>
    public static KvBytes Apply(JsonElement stored, ModelNode before, ModelNode after)
    {
        before.Record = stored;
        ObjectIdentity.LinkOrigins(before, after);

        var result = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(result))
        {
            var edit = new JsonEdit(json);
            edit.Write(before, after);
            edit._moves.Check(before);
        }
        return result.WrittenMemory;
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

        if (kind == JsonValueKind.Object) MergeMembers(stored, before, after);
        else if (before.Text == after.Text && KeepsObjects(before, after)) Copy(stored);
        else if (hasParts && before.StoredItems.Length > 0) MergeItems(before, after);
        else Add(after);
    }

    /// <summary>A new value can contain elements that the edit has moved into it.</summary>
    private void Add(ModelNode after)
    {
        var nodes = after.Walk();
        if (nodes.Skip(1).All(node => node.Origin is null))
        {
            nodes.ForEach(_moves.NoteAdded);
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
            _moves.NoteAdded(after);
            _json.WriteStartObject();
            foreach (var member in after.Children) AddMember(member);
            _json.WriteEndObject();
        }
    }

    private void AddMember(ModelNode member)
    {
        _json.WritePropertyName(member.Name);
        Write(null, member);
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
            var wasNull = before.Members.GetValueOrDefault(name)?.Kind == JsonValueKind.Null;
            if (member.Kind != JsonValueKind.Null || !wasNull) AddMember(member);
        }
        _json.WriteEndObject();
    }

    private void MergeItems(ModelNode before, ModelNode after)
    {
        var matching = new ElementMatching([.. before.Items.Select(ProfileOf)], [.. after.Items.Select(ProfileOf)]);
        var unclear = Ambiguity.FindUnclear(matching);
        foreach (var element in unclear) element.Node.RequireDeclared();
        _moves.NoteArray(matching);

        // The unclear elements have no undeclared members, so these pairs only keep the stored form of equal values.
        var sources = new Dictionary<ElementProfile, ElementProfile>(matching.Sources);
        foreach (var (item, spare) in matching.FindAdded().Zip(matching.FindGone().Where(unclear.Contains)))
        {
            sources[item] = spare;
            _moves.NoteAdded(item.Node);
        }

        _json.WriteStartArray();
        foreach (var item in matching.Current) Write(sources.GetValueOrDefault(item)?.Node, item.Node);
        _json.WriteEndArray();
    }

    /// <summary>Equal JSON can hide an exchange of objects that differ only in their undeclared members.</summary>
    private static bool KeepsObjects(ModelNode before, ModelNode after) => (after.Origin ?? before) == before
        && before.Children.Zip(after.Children).All(pair => KeepsObjects(pair.First, pair.Second));

    private ElementProfile ProfileOf(ModelNode node) => new(node, _paths);

    private void Copy(JsonElement value) => _json.WriteRawValue(value.GetRawText(), skipInputValidation: true);
}
