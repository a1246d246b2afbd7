using Google.Protobuf;
using KvStore.Client.Transactions;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Keys;

/// <summary>
/// The prefix of a client. <c>Add</c> turns the caller's keys into stored keys, and <c>Strip</c> does the reverse. With
/// an empty prefix, both return their argument.
/// </summary>
internal sealed class KeyPrefix
{
    /// <summary>
    /// The maximum length of a prefix. A lock name includes the prefix and is limited to 1,024 bytes.
    /// </summary>
    private const int BytesMax = 512;

    private readonly byte[] _bytes;

    private KeyPrefix(string text) => (Text, _bytes) = (text, Utf8Text.BytesOf(text, "prefix"));

    public static KeyPrefix None { get; } = new("");

    public string Text { get; }

    public bool IsEmpty => _bytes.Length == 0;

    /// <exception cref="KvInvalidArgumentException">The result is too long or is not valid Unicode.</exception>
    public KeyPrefix Extend(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        var extended = new KeyPrefix(Text + prefix);
        return extended._bytes.Length <= BytesMax ? extended : throw new KvInvalidArgumentException(
            $"The prefix has {extended._bytes.Length} bytes; the limit is {BytesMax}.");
    }

    /// <summary>
    /// Prepends the prefix. An empty key stays empty, so that it is rejected just as it would be without a prefix.
    /// </summary>
    public KvBytes Add(KvBytes key) => IsEmpty || key.Length == 0 ? key : (byte[])[.. _bytes, .. key.Span];

    /// <summary>
    /// Prepends the prefix to both bounds. The stored key that equals the prefix is excluded, because the caller would
    /// see it as an empty key.
    /// </summary>
    public KvRange Add(KvRange range) => IsEmpty ? range : new KvRange(
        range.Start.Length > 0 ? Add(range.Start) : KvRange.Single(_bytes).End,
        range.End.Length > 0 ? Add(range.End) : KvRange.Prefix(_bytes).End);

    /// <summary>
    /// Adds the prefix to the keys of a transaction. The result is a copy, because the caller may commit the
    /// transaction or reuse its operations again.
    /// </summary>
    public V1.TransactionRequest Add(V1.TransactionRequest transaction)
    {
        if (IsEmpty) return transaction;
        var copy = transaction.Clone();
        AddInPlace(copy);
        return copy;
    }

    public KvUpdate Add(KvUpdate update)
    {
        ArgumentNullException.ThrowIfNull(update);
        var copy = update.Message.Clone();
        AddInPlace(copy);
        return new KvUpdate(copy);
    }

    /// <summary>Whether a stored key starts with the prefix and is longer, so that the caller can see it.</summary>
    public bool Covers(KvBytes stored) => stored.Length > _bytes.Length && stored.Span.StartsWith(_bytes);

    public KvBytes Strip(KvBytes stored) => stored.Memory[_bytes.Length..];

    public KvEntry Strip(KvEntry entry) => entry with { Key = Strip(entry.Key) };

    public KvEntry? Strip(KvEntry? entry) => entry is { } found ? Strip(found) : null;

    public ValueTask<KvEntry?> Strip(ValueTask<KvEntry?> read) => IsEmpty ? read : MapAsync(read, Strip);

    public ValueTask<CompareAndSwapResult> Strip(ValueTask<CompareAndSwapResult> swap) =>
        IsEmpty ? swap : MapAsync(swap, result => result with { Current = Strip(result.Current) });

    public ValueTask<KvTransactionResult> Strip(ValueTask<KvTransactionResult> commit) =>
        IsEmpty ? commit : MapAsync(commit, result => result with { Results = Strip(result.Results) });

    public IAsyncEnumerable<KvEntry> Strip(IAsyncEnumerable<KvEntry> scan) =>
        IsEmpty ? scan : scan.Map<KvEntry, KvEntry>(Strip);

    public IAsyncEnumerable<KvWatchBatch> Strip(IAsyncEnumerable<KvWatchBatch> watch) => IsEmpty ? watch : watch.Map(
        batch => batch.WithEvents([.. batch.Events.Select(
            change => change with { Entry = Strip(change.Entry), Previous = Strip(change.Previous) })]));

    private KvOperationResult[] Strip(IReadOnlyList<KvOperationResult> results) =>
        [.. results.Select(result => result switch
        {
            KvGetResult get => get with { Entries = [.. get.Entries.Select(entry => Strip(entry))] },
            KvPutResult put => put with { Previous = Strip(put.Previous) },
            KvUpdateResult update => update with { Key = Strip(update.Key) },
            KvDeleteResult delete => delete with { Previous = [.. delete.Previous.Select(entry => Strip(entry))] },
            KvNestedResult nested => nested with { Results = Strip(nested.Results) },
            _ => result,
        })];

    private void AddInPlace(V1.TransactionRequest transaction)
    {
        foreach (var compare in transaction.Compares)
        {
            if (compare.HasEnd) (compare.Key, compare.End) = AddToInterval(compare.Key, compare.End);
            else compare.Key = AddToKey(compare.Key);
        }
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            switch (operation)
            {
                case { Get: { HasEnd: true } get }: (get.Key, get.End) = AddToInterval(get.Key, get.End); break;
                case { Get: { } get }: get.Key = AddToKey(get.Key); break;
                case { Put: { } put }:
                    put.Key = AddToKey(put.Key);
                    AddInPlace(put.Update);
                    break;
                case { Delete: { HasEnd: true } delete }:
                    (delete.Key, delete.End) = AddToInterval(delete.Key, delete.End);
                    break;
                case { Delete: { } delete }: delete.Key = AddToKey(delete.Key); break;
                default: AddInPlace(operation.Transaction); break;
            }
        }
    }

    private void AddInPlace(V1.AtomicUpdate? update)
    {
        if (update?.NumberedPut is { } numbered) numbered.Prefix = AddToKey(numbered.Prefix);
    }

    private ByteString AddToKey(ByteString key) => UnsafeByteOperations.UnsafeWrap(Add(new KvBytes(key.Memory)).Memory);

    private (ByteString Start, ByteString End) AddToInterval(ByteString start, ByteString end)
    {
        var stored = Add(new KvRange(start.Memory, end.Memory));
        return (UnsafeByteOperations.UnsafeWrap(stored.Start.Memory),
            UnsafeByteOperations.UnsafeWrap(stored.End.Memory));
    }

    private static async ValueTask<T> MapAsync<T>(ValueTask<T> task, Func<T, T> map) =>
        map(await task.ConfigureAwait(false));
}
