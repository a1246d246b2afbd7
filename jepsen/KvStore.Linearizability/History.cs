namespace KvStore.Linearizability;

/// <summary>
/// A validated history of operations by many clients on many keys. Every operation is well formed, and the operations
/// of one client do not overlap in time.
/// </summary>
public sealed class History
{
    /// <summary>
    /// The size limit of a history. At about 250 bytes per operation, a larger history would not fit in the memory that
    /// a check may use.
    /// </summary>
    public const int OperationsMax = 5_000_000;

    private History(IReadOnlyList<Operation> operations) => Operations = operations;

    /// <summary>The operations in input order. The order does not affect the verdict.</summary>
    public IReadOnlyList<Operation> Operations { get; }

    /// <summary>
    /// The number of completed operations. A history without any is trivially linearizable and proves nothing.
    /// </summary>
    public int CompletedCount => Operations.Count(o => o.Outcome is Outcome.Completed);

    /// <summary>Returns the operations that use any of the keys, in input order.</summary>
    public IEnumerable<Operation> On(IEnumerable<string> keys)
    {
        var wanted = keys.ToHashSet();
        return Operations.Where(o => o.Transaction?.Keys.Any(wanted.Contains) ?? wanted.Contains(o.Key));
    }

    /// <summary>Creates a history from operations in any order. The list is not copied.</summary>
    /// <exception cref="HistoryFormatException">An operation is malformed, or overlaps another operation of the same
    /// client.</exception>
    public static History Of(IReadOnlyList<Operation> operations) => Validated(operations, source: null);

    /// <summary>Reads a file in the format of <c>docs/internals/formats/history.md</c>.</summary>
    /// <exception cref="HistoryFormatException">A line is invalid.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static History Read(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0);
        return Read(file, path);
    }

    /// <summary>Reads JSON lines from a stream, which error messages refer to as <paramref name="name"/>.</summary>
    /// <exception cref="HistoryFormatException">A line is invalid.</exception>
    public static History Read(Stream stream, string name) =>
        Validated(new HistoryReader(stream, name).ReadAll(), name);

    private static History Validated(IReadOnlyList<Operation> operations, string? source)
    {
        HistoryRules.Check(operations, source);
        return new History(operations);
    }
}
