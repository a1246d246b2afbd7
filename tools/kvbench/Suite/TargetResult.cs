namespace KvStore.Bench.Suite;

/// <summary>One line of a <see cref="TargetTable"/>.</summary>
/// <param name="Etcd">The same load's result on etcd, or null if etcd did not run it.</param>
/// <param name="IsMet">Whether the target is met, or null if the line could not be measured with these options.</param>
internal sealed record TargetResult(string Load, string Measured, string? Etcd, string Target, bool? IsMet)
{
    public static TargetResult Failed(string load, Exception cause) =>
        new(load, $"failed: {cause.Message.ReplaceLineEndings(" ")}", null, "", false);
}
