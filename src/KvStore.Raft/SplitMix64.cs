namespace KvStore.Raft;

/// <summary>
/// A replica's pseudorandom number generator (Steele, Lea and Flood, 2014). It has eight bytes of state, and the same
/// seed always produces the same sequence.
/// </summary>
internal sealed class SplitMix64(ulong seed)
{
    private ulong _state = seed;

    public ulong Next()
    {
        _state += 0x9E3779B97F4A7C15;
        var z = _state;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }

    /// <summary>Returns a uniformly distributed value in [min, max), or min if the interval is empty.</summary>
    public TimeSpan Between(TimeSpan min, TimeSpan max)
    {
        var span = max.Ticks - min.Ticks;
        return span <= 0 ? min : min + TimeSpan.FromTicks((long)(Next() % (ulong)span));
    }
}
