namespace KvStore.Bench.Suite;

/// <summary>One line of a <see cref="TargetTable"/>.</summary>
/// <param name="Etcd">The same load's result on etcd, or null if etcd did not run it.</param>
/// <param name="IsMet">Whether the target is met, or null if the line could not be measured with these options.</param>
internal sealed record TargetResult(string Load, string Measured, string? Etcd, string Target, bool? IsMet)
{
    public TargetResult(string load, string measured, string target, bool? isMet)
        : this(load, measured, null, target, isMet) { }

    /// <summary>The first failed call, lost event or repeated event, or null.</summary>
    public string? Fault { get; init; }

    public static TargetResult WithoutTarget(string load, string measured) => new(load, measured, "none", null);

    public static TargetResult Failed(string load, Exception cause) =>
        new(load, "nothing", "", false) { Fault = cause.Message };
}
