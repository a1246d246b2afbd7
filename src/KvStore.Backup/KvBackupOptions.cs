namespace KvStore.Backup;

/// <summary>Options for taking a full backup.</summary>
public sealed record KvBackupOptions
{
    /// <summary>The upper limit of <see cref="Parallelism"/>.</summary>
    public const int ParallelismMax = 64;

    /// <summary>
    /// The keyspaces to back up, or null for all of them. Users and roles are included only with all keyspaces.
    /// </summary>
    public IReadOnlyList<string>? Keyspaces { get; init; }

    /// <summary>
    /// Whether to leave out the keyspaces that are unavailable when the backup starts, instead of failing. The backup
    /// then lists them in <see cref="KvBackupInfo.MissingKeyspaces"/>. A continuous backup does not accept this option.
    /// </summary>
    public bool AllowPartial { get; init; }

    /// <summary>The maximum bytes of keys and values to read per second. The default, 0, sets no limit.</summary>
    public long BytesPerSecondMax { get; init; }

    /// <summary>
    /// The number of ranges that are read at the same time. Each one needs up to about 64 MiB of memory. The default is
    /// the number of processors, but at least 2 and at most 4.
    /// </summary>
    public int Parallelism { get; init; } = Math.Clamp(Environment.ProcessorCount, 2, 4);

    /// <summary>Receives progress reports, a few per MiB and never concurrently.</summary>
    public IProgress<KvBackupProgress>? Progress { get; init; }

    internal void Validate()
    {
        if (Keyspaces is []) throw new ArgumentException("Select at least one keyspace.", nameof(Keyspaces));
        ArgumentOutOfRangeException.ThrowIfNegative(BytesPerSecondMax);
        ArgumentOutOfRangeException.ThrowIfLessThan(Parallelism, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(Parallelism, ParallelismMax);
    }
}
