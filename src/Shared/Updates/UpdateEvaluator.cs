using KvStore.Shared.Updates.Json;

namespace KvStore.Shared.Updates;

/// <summary>
/// Computes the results of the atomic updates of one transaction (docs/internals/formats/updates.md). The state machine
/// and the SDK both compile this code, each with its own generated class as <c>UpdateMessage</c>. The results are
/// replicated state, so every later release must compute the same bytes and the same refusals.
/// </summary>
internal sealed class UpdateEvaluator
{
    /// <summary>The bytes that count towards <see cref="UpdateLimits.ProcessedBytesMax"/> so far.</summary>
    public long ProcessedBytes { get; private set; }

    /// <summary>The limit of <see cref="ProcessedBytes"/>.</summary>
    public long BytesMax { get; init; } = UpdateLimits.ProcessedBytesMax;

    public JsonWork Work { get; } = new();

    /// <summary>Returns the new value of the updated key. For a numbered put, that key is the counter.</summary>
    /// <param name="update">An update whose kind is set.</param>
    /// <param name="exists">Whether the key exists.</param>
    /// <param name="stored">The key's value, which is ignored if the key does not exist.</param>
    /// <exception cref="UpdateRefusedException">The update cannot be applied to this value.</exception>
    public UpdatedValue Apply(UpdateMessage update, bool exists, ReadOnlyMemory<byte> stored)
    {
        // The caller has already read the value, so it counts even if the update is refused without examining it.
        if (exists) Count(stored.Length);
        var (value, number) = update.KindCase switch
        {
            UpdateMessage.KindOneofCase.JsonPatch => (Patch(update.JsonPatch.Memory, exists, stored), 0),
            UpdateMessage.KindOneofCase.JsonMergePatch => (Merge(update.JsonMergePatch.Memory, exists, stored), 0),
            _ => ApplyToInteger(update, exists, stored),
        };
        return new UpdatedValue(value, number, !exists || !value.Span.SequenceEqual(stored.Span));
    }

    /// <summary>Returns the entries that a numbered put creates, in key order.</summary>
    /// <param name="update">A numbered put.</param>
    /// <param name="last">The new value of the counter, which is the number of the last entry.</param>
    /// <exception cref="UpdateRefusedException">The keys are too large in total.</exception>
    public IEnumerable<(long Number, byte[] Key, ReadOnlyMemory<byte> Value)> NumberedEntries(UpdateMessage update,
        long last)
    {
        var (prefix, values) = (update.NumberedPut.Prefix, update.NumberedPut.Values);
        Count((long)values.Count * (prefix.Length + NumberedKeys.Digits));
        var first = last - values.Count + 1;
        return values.Select((value, i) => (first + i, NumberedKeys.KeyOf(prefix.Span, first + i), value.Memory));
    }

    private static (ReadOnlyMemory<byte> Value, long Number) ApplyToInteger(UpdateMessage update, bool exists,
        ReadOnlyMemory<byte> stored)
    {
        var label = update.Increment is { } labelled ? labelled.Label.Span : default;
        long current = 0;
        if (exists && !(stored.Span.StartsWith(label)
            && DecimalInteger.TryParse(stored.Span[label.Length..], out current)))
            throw new UpdateRefusedException(UpdateFailure.NotAnInteger)
            {
                Flaw = label.IsEmpty ? ValueFlaws.OfInteger(stored.Span) : ValueFlaw.Other,
            };
        var next = update switch
        {
            { Increment: { } increment } => Add(current, increment.Delta,
                increment.HasMinimum ? increment.Minimum : long.MinValue,
                increment.HasMaximum ? increment.Maximum : long.MaxValue),
            // A counter must not be negative, because the keys of negative numbers would not sort in numeric order.
            { NumberedPut.Values.Count: var count } => Add(current, count, minimum: count, long.MaxValue),
            { HasKeepMinimum: true } => exists ? Math.Min(current, update.KeepMinimum) : update.KeepMinimum,
            _ => exists ? Math.Max(current, update.KeepMaximum) : update.KeepMaximum,
        };
        if (exists && next == current) return (stored, next);
        return ((byte[])[.. label, .. DecimalInteger.Format(next)], next);
    }

    private static long Add(long current, long delta, long minimum, long maximum)
    {
        if (!DecimalInteger.TryAdd(current, delta, out var sum))
            throw new UpdateRefusedException(UpdateFailure.Overflow);
        return sum >= minimum && sum <= maximum
            ? sum : throw new UpdateRefusedException(UpdateFailure.OutOfBounds, current);
    }

    private ReadOnlyMemory<byte> Patch(ReadOnlyMemory<byte> text, bool exists, ReadOnlyMemory<byte> stored)
    {
        var patch = JsonParser.ParsePatch(text.Span, Work);
        var operations = PatchOperation.ParseAll(patch);
        if (!exists) throw new UpdateRefusedException(UpdateFailure.KeyNotFound);
        var document = JsonParser.ParseDocument(stored.Span, Work);
        foreach (var operation in operations)
        {
            Count(document.Length);
            new JsonPatch(document, patch, operation).Apply();
        }
        return document.Memory;
    }

    private ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> patch, bool exists, ReadOnlyMemory<byte> stored) =>
        new JsonMergePatch(JsonParser.ParsePatch(patch.Span, Work),
            JsonParser.ParseDocument(exists ? stored.Span : "null"u8, Work)).Apply();

    private void Count(long bytes)
    {
        if (ProcessedBytes + bytes > BytesMax) throw new UpdateRefusedException(UpdateFailure.UpdatesTooLarge);
        ProcessedBytes += bytes;
    }
}
