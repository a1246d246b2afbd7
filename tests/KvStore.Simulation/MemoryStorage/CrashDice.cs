namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// What happens to one file's unsynced sectors in a crash. The pattern is chosen per file, so that files often lose or
/// keep all of these sectors.
/// </summary>
internal enum CrashPattern { KeepAll, LoseAll, Mixed, Torn }

/// <summary>The seeded random generator (SplitMix64) that decides which unsynced data survives a crash.</summary>
/// <param name="atomicBytes">A sector is torn only at multiples of this size.</param>
internal struct CrashDice(ulong seed, int atomicBytes)
{
    private ulong _state = seed;

    public CrashPattern NextPattern() => (CrashPattern)(Next() % 4);

    public bool NextBool() => (Next() & 1) == 0;

    /// <summary>How many bytes at the start of an unsynced sector reached the disk.</summary>
    public int KeptBytes(CrashPattern pattern, int sectorBytes) => pattern switch
    {
        CrashPattern.KeepAll => sectorBytes,
        CrashPattern.LoseAll => 0,
        CrashPattern.Mixed => NextBool() ? sectorBytes : 0,
        _ => (int)(Next() % (ulong)(sectorBytes + 1)) / atomicBytes * atomicBytes,
    };

    private ulong Next()
    {
        _state += 0x9E3779B97F4A7C15;
        ulong mixed = (_state ^ (_state >> 30)) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
        return mixed ^ (mixed >> 31);
    }
}
