using System.Globalization;
using FsCheck;

namespace KvStore.Tests;

/// <summary>Checks FsCheck properties with the same cases in every run. <c>KV_SEED</c> selects other cases.</summary>
public static class SeededProperties
{
    /// <summary>The increment of FsCheck's SplitMix generator, which must be odd.</summary>
    private const ulong Gamma = 0x9E3779B97F4A7C15;

    private static ulong Seed =>
        ulong.Parse(Environment.GetEnvironmentVariable("KV_SEED") ?? "1", CultureInfo.InvariantCulture);

    /// <summary>Throws if the property fails for one of the cases.</summary>
    /// <param name="property">The property.</param>
    /// <param name="cases">The number of generated cases.</param>
    /// <param name="endSize">The size of the last case, which limits generated numbers and lengths.</param>
    public static void CheckSeeded(this Property property, int cases = 100, int endSize = 100) => Check.One(
        Config.QuickThrowOnFailure.WithMaxTest(cases).WithEndSize(endSize).WithReplay(Seed, Gamma), property);
}
