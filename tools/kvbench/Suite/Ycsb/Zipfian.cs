namespace KvStore.Bench.Suite.Ycsb;

/// <summary>YCSB's request distributions, in which the popularity of rank k is proportional to 1 / k^0.99.</summary>
internal static class Zipfian
{
    private const double Exponent = 0.99, Rise = 1 - Exponent;

    /// <summary>The value of the Riemann zeta function at <see cref="Exponent"/>.</summary>
    private const double Zeta = -99.423513;

    /// <summary>
    /// The number of ranks that <c>Scrambled</c> draws from before it hashes a rank to a record. It far exceeds any
    /// table size, so the most popular record gets a similar share of the requests in any large table.
    /// </summary>
    private const long ScrambledRanks = 10_000_000_000;

    /// <summary>Returns a number below <paramref name="count"/>. The popular numbers are scattered.</summary>
    public static long Scrambled(long count) => (long)(Hash(Rank(ScrambledRanks)) % (ulong)count);

    /// <summary>Returns a number below <paramref name="count"/>. The highest number is the most popular.</summary>
    public static long Latest(long count) => count - 1 - Rank(count);

    /// <summary>The 64-bit FNV-1a hash of the number's eight bytes.</summary>
    public static ulong Hash(long number)
    {
        var hash = 0xcbf29ce484222325;
        for (var shift = 0; shift < 64; shift += 8) hash = (hash ^ (byte)(number >> shift)) * 0x100000001b3;
        return hash;
    }

    /// <summary>
    /// Draws a zero-based rank by inverting the cumulative distribution. The total weight of the first n ranks is
    /// approximated as (n + 0.5)^Rise / Rise + Zeta. The error is 2% for n = 1, and less for every larger n.
    /// </summary>
    private static long Rank(long count)
    {
        var weight = Random.Shared.NextDouble() * (Math.Pow(count + 0.5, Rise) / Rise + Zeta);
        return Math.Clamp((long)(Math.Pow((weight - Zeta) * Rise, 1 / Rise) - 0.5), 0, count - 1);
    }
}
