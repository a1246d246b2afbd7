using KvStore.Shared.Updates;
using KvStore.Shared.Updates.Json;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Derives the entries of one index from a record (docs/internals/formats/indexes.md). Apply uses the result, so every
/// later release must derive the same entries and the same refusals. Immutable.
/// </summary>
/// <param name="id">The id of the index.</param>
/// <param name="definition">A definition that has passed <see cref="IndexRules"/>.</param>
internal sealed class IndexSchema(KeyspaceId id, IndexDefinition definition)
{
    private static readonly string[] TypeNames = ["text", "integer", "number", "boolean", "time", "uuid"];

    private readonly FieldPointer[] _pointers = [.. definition.Fields.Select(field => new FieldPointer(field.Pointer))];

    public KeyspaceId Id => id;

    public IndexDefinition Definition => definition;

    /// <inheritdoc cref="IndexDescriptor.RefusesNewValues"/>
    public bool RefusesNewValues { get; init; }

    /// <summary>Whether new values are refused until an operator acts, and not only until a build ends.</summary>
    public bool HasFailed { get; init; }

    /// <summary>
    /// The interval of the records. In a per-tenant index, it also contains keys that are not records.
    /// </summary>
    public KeyBounds Records { get; } = KeyBounds.Prefix(definition.Prefix.Span);

    /// <summary>The tenants of a per-tenant index, or null for a global index.</summary>
    public TenantKeys? Tenants { get; } =
        definition.Fields is [{ Type: IndexFieldType.Tenant }, ..] ? new TenantKeys(definition) : null;

    /// <summary>Parses a record once for all of its indexes. Returns null if the parser refuses it.</summary>
    public static JsonText? Parse(ReadOnlySpan<byte> value)
    {
        try
        {
            return JsonParser.ParseDocument(value, new JsonWork());
        }
        catch (UpdateRefusedException)
        {
            return null;
        }
    }

    /// <summary>Adds the cause to the refusal of a record that is not JSON. Others stay as they are.</summary>
    public static Refusal Explain(Refusal refusal, ReadOnlySpan<byte> value) =>
        refusal.Code == RefusalCode.RecordNotJson && RecordFlaws.Find(value) is var (flaw, offset)
            ? new(RefusalCode.FlawedRecord, [.. refusal.Arguments, (int)flaw, offset]) : refusal;

    public bool Covers(ReadOnlySpan<byte> key) => Tenants?.IsRecord(key) ?? key.StartsWith(definition.Prefix.Span);

    /// <summary>Returns the entries that a write can change if its keys overlap <see cref="Records"/>.</summary>
    public KeyBounds EntriesTouchedBy(KeyBounds keys) => Tenants?.EntriesTouchedBy(keys) ?? default;

    /// <summary>Returns the prefix of the records to which an interval of entries can belong.</summary>
    public ReadOnlyMemory<byte> RecordPrefixOf(KeyBounds entries) =>
        Tenants?.RecordPrefixOf(entries) is { } prefix ? prefix : definition.Prefix.Memory;

    /// <summary>Returns the value of all entries of a record.</summary>
    public ReadOnlySpan<byte> EntryValueOf(ReadOnlySpan<byte> key) => key[definition.Prefix.Length..];

    public byte[] RecordKeyOf(ReadOnlySpan<byte> entryValue) => [.. definition.Prefix.Span, .. entryValue];

    /// <summary>Returns the values in the key of an entry as a JSON array.</summary>
    public string DescribeValues(ReadOnlySpan<byte> entryKey) => IndexValues.Describe(entryKey, _pointers.Length);

    /// <summary>Derives the keys of a record's entries, in ascending order and without duplicates.</summary>
    /// <returns>Null, or why the record cannot be indexed. It then has no entries.</returns>
    public Refusal? Derive(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, out List<byte[]> entryKeys) =>
        DeriveParsed(key, Parse(value), out entryKeys);

    /// <summary>Returns the keys of a stored record's entries. A record that cannot be indexed has none.</summary>
    public List<byte[]> EntriesOf(ReadOnlySpan<byte> key, JsonText document) =>
        DeriveParsed(key, document, out var entryKeys) is null ? entryKeys : [];

    public bool HaveSameEntries(ReadOnlySpan<byte> key, JsonText first, JsonText second)
    {
        var (some, others) = (EntriesOf(key, first), EntriesOf(key, second));
        return some.Count == others.Count && some.Zip(others, ByteOrder.Instance.Compare).All(order => order == 0);
    }

    /// <inheritdoc cref="Derive"/>
    public Refusal? DeriveParsed(ReadOnlySpan<byte> key, JsonText? document, out List<byte[]> entryKeys)
    {
        entryKeys = [];
        if (Tenants?.IsRecord(key) == false) return null;
        if (document is null) return Refuse(RefusalCode.RecordNotJson, key);

        // The elements of the array field, if there is one, lie between the values of the other fields.
        byte[] before = Tenants?.Encode(key) ?? [], after = [];
        List<byte[]>? elements = null;
        var isComplete = true;
        for (var i = Tenants is null ? 0 : 1; i < _pointers.Length; i++)
        {
            var field = definition.Fields[i];
            if (_pointers[i].Find(document) is not { } value || document.IsNull(value))
            {
                if (field.Required) return Refuse(RefusalCode.RequiredFieldMissing, key, field.Pointer);
                isComplete = false;
            }
            else if (field.Each)
            {
                if (ReadElements(key, field, document, value, elements = []) is { } refusal) return refusal;
            }
            else if (IndexValues.EncodeParsed(field, document.BytesOf(value)) is not { } encoded)
                return WrongType(key, field);
            else if (elements is null) before = [.. before, .. encoded];
            else after = [.. after, .. encoded];
        }
        return isComplete ? Combine(key, before, elements ?? [[]], after, entryKeys) : null;
    }

    private Refusal? ReadElements(ReadOnlySpan<byte> key, IndexField field, JsonText document, int array,
        List<byte[]> elements)
    {
        if (!document.IsArray(array)) return WrongType(key, field);
        for (var at = document.FirstItem(array); document.IsItem(at); at = document.NextItem(document.EndOf(at)))
        {
            if (document.IsNull(at)) continue;
            if (IndexValues.EncodeParsed(field, document.BytesOf(at)) is not { } element) return WrongType(key, field);
            if (elements.BinarySearch(element, ByteOrder.Instance) is < 0 and var place)
                elements.Insert(~place, element);
            if (elements.Count > IndexLimits.EntriesPerRecordMax) return TooMany(key);
        }
        return null;
    }

    private Refusal? Combine(ReadOnlySpan<byte> key, byte[] before, List<byte[]> elements, byte[] after,
        List<byte[]> entryKeys)
    {
        var value = EntryValueOf(key);
        var suffix = definition.Unique ? default : value;
        var total = 0;
        foreach (var element in elements)
        {
            var bytes = before.Length + element.Length + after.Length + suffix.Length + value.Length;
            if (bytes > IndexLimits.EntryBytesMax)
                return Refuse(RefusalCode.EntryTooLarge, key, bytes, IndexLimits.EntryBytesMax);
            if ((total += bytes) > IndexLimits.EntryBytesPerRecordMax) return TooMany(key);
        }
        foreach (var element in elements) entryKeys.Add([.. before, .. element, .. after, .. suffix]);
        return null;
    }

    private Refusal WrongType(ReadOnlySpan<byte> key, IndexField field) => Refuse(RefusalCode.FieldHasWrongType, key,
        field.Pointer, TypeNames[(int)field.Type] + (field.Each ? "[]" : ""));

    private Refusal TooMany(ReadOnlySpan<byte> key) =>
        Refuse(RefusalCode.TooManyEntries, key, IndexLimits.EntriesPerRecordMax, IndexLimits.EntryBytesPerRecordMax);

    private Refusal Refuse(RefusalCode code, ReadOnlySpan<byte> key, params RefusalArgument[] details) =>
        new(code, [definition.Name, RefusalArgument.WholeKey(key), .. details]);
}
