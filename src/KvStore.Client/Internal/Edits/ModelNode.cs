using System.Text.Json;

namespace KvStore.Client.Internal.Edits;

/// <summary>
/// A value in the JSON of a model, before or after an edit, with links to its stored form and the program's object.
/// </summary>
internal sealed class ModelNode
{
    private static readonly Dictionary<string, ModelNode> NoMembers = [];

    private readonly ModelNode? _parent;
    private ILookup<string, JsonProperty>? _storedMembers;
    private JsonElement[]? _storedItems;
    private string? _text;
    private string? _content;

    public ModelNode(JsonElement json, ModelNode? parent = null, string name = "", int position = -1)
    {
        Json = json;
        _parent = parent;
        Name = name;
        Position = position;

        if (Kind == JsonValueKind.Array)
            Items = [.. json.EnumerateArray().Select((item, at) => new ModelNode(item, this, position: at))];
        if (Kind != JsonValueKind.Object) return;

        var members = new Dictionary<string, ModelNode>(StringComparer.Ordinal);
        foreach (var member in json.EnumerateObject())
            members[member.Name] = new ModelNode(member.Value, this, member.Name);
        Members = members;
    }

    public JsonElement Json { get; }

    /// <summary>The name of a member, or else empty.</summary>
    public string Name { get; }

    /// <summary>The index of an array element, or else -1.</summary>
    public int Position { get; }

    public IReadOnlyDictionary<string, ModelNode> Members { get; } = NoMembers;

    public ModelNode[] Items { get; } = [];

    /// <summary>The program's object for the value, if it is known.</summary>
    public object? Instance { get; set; }

    /// <summary>After the edit: the node that had the same object before.</summary>
    public ModelNode? Origin { get; set; }

    /// <summary>Before the edit: whether the object is still in the record afterwards.</summary>
    public bool IsReused { get; set; }

    /// <summary>Before the edit: whether the result has a value that was written from the stored form.</summary>
    public bool IsContinued { get; set; }

    /// <summary>In the root before the edit: the stored record.</summary>
    public JsonElement Record { get; set; }

    public JsonValueKind Kind => Json.ValueKind;

    public bool IsElement => Position >= 0;

    public bool IsContainer => Kind is JsonValueKind.Object or JsonValueKind.Array;

    public IEnumerable<ModelNode> Children => Kind == JsonValueKind.Object ? Members.Values : Items;

    public string Text => _text ??= Json.GetRawText();

    /// <summary>The JSON of the member <c>id</c>, or null if it is missing or has the value of an unset one.</summary>
    public string? Id => Members.Values.FirstOrDefault(member => member.IsId)?.Text
        is { } id and not ("null" or "0" or "\"\"" or "\"00000000-0000-0000-0000-000000000000\"") ? id : null;

    /// <summary>The members other than <c>id</c>, as a text for comparisons.</summary>
    public string Content => _content ??=
        string.Join(',', Members.Values.Where(member => !member.IsId).Select(member => $"{member.Name}:{member.Text}"));

    /// <summary>Before the edit: the value as it is stored. It is undefined if the value has no stored form.</summary>
    public JsonElement Stored =>
        _parent is null ? Record
        : IsElement ? _parent.StoredItems.ElementAtOrDefault(Position)
        : _parent.FindStoredMember(Name);

    /// <summary>The stored elements in the model's order, or none if its elements cannot be traced to them.</summary>
    public JsonElement[] StoredItems => _storedItems ??= AlignStoredItems();

    public bool IsFullyDeclared => Walk().TrueForAll(node => node.FindOwnUndeclared() is null);

    private bool IsId => Name.Equals("id", StringComparison.OrdinalIgnoreCase);

    /// <exception cref="UnclearElementException">
    /// A part that the result does not continue has a stored member that the model lacks.
    /// </exception>
    public void RequireDeclared()
    {
        foreach (var node in Walk().Where(node => !node.IsContinued))
            if (node.FindOwnUndeclared() is { } member) throw new UnclearElementException(member);
    }

    public List<ModelNode> Walk()
    {
        List<ModelNode> nodes = [this];
        for (var at = 0; at < nodes.Count; at++) nodes.AddRange(nodes[at].Children);
        return nodes;
    }

    private string? FindOwnUndeclared() => UndeclaredMembers.FindOwn(Stored, Members.Keys);

    /// <summary>The default serializer reads names in any case.</summary>
    private JsonElement FindStoredMember(string name)
    {
        if (Stored is not { ValueKind: JsonValueKind.Object } stored) return default;

        _storedMembers ??= stored.EnumerateObject().ToLookup(member => member.Name, StringComparer.OrdinalIgnoreCase);
        return _storedMembers[name].OrderBy(member => member.NameEquals(name)).Select(member => member.Value)
            .LastOrDefault();
    }

    private JsonElement[] AlignStoredItems()
    {
        if (Stored is not { ValueKind: JsonValueKind.Array } array) return [];

        JsonElement[] stored = [.. array.EnumerateArray()];
        var read = Array.ConvertAll(Items, item => item.Json);
        if (ElementAlignment.Align(stored, read, Items.DistinctBy(item => item.Text).Count()) is { } aligned)
            return aligned;

        UndeclaredMembers.RequireNone(stored.DistinctBy(item => item.GetRawText()), read);
        return [];
    }
}
