namespace KvStore.Bench.Suite.Cliffs;

/// <summary>One line of the table.</summary>
/// <param name="Etcd">The same load's result on etcd, or null if etcd did not run it.</param>
/// <param name="IsMet">Whether the target is met, or null if the line could not be measured with these options.</param>
internal sealed record CliffResult(string Load, string Measured, string? Etcd, string Target, bool? IsMet)
{
    public override string ToString() => $"| {Load} | {Measured} | {Etcd ?? "n/a"} | {Target} "
        + $"| {IsMet switch { true => "yes", false => "no", null => "unknown" }} |";
}
