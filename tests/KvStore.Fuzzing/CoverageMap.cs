using System.Numerics;
using System.Runtime.InteropServices;
using KvStore.Protocol.Paging;
using SharpFuzz;
using SharpFuzz.Common;

namespace KvStore.Fuzzing;

/// <summary>
/// Reads the counters that SharpFuzz increments for each edge between two branches. All counters stay at zero unless
/// the assemblies have been instrumented.
/// </summary>
internal sealed unsafe class CoverageMap
{
    private const int Counters = 1 << 16;

    private static readonly string[] Assemblies =
    [
        "KvStore.Backup", "KvStore.Client", "KvStore.Etcd", typeof(PagedScan).Assembly.GetName().Name!,
        "KvStore.Server", "KvStore.StateMachine", "Microsoft.IdentityModel.JsonWebTokens",
    ];

    /// <summary>For each edge, one bit for each power of two that its counter has reached in some input.</summary>
    private readonly byte[] _seen = new byte[Counters];

    public CoverageMap() => Trace.SharedMem = (byte*)NativeMemory.AllocZeroed(Counters);

    public int Edges => Counters - _seen.AsSpan().Count((byte)0);

    /// <summary>Rewrites the assemblies in a directory, which must not be that of the running program.</summary>
    public static void Instrument(string directory)
    {
        foreach (var name in Assemblies)
            Fuzzer.Instrument(Path.Combine(directory, $"{name}.dll"), _ => true, Options.Value);
    }

    public void Reset()
    {
        Collect();
        Array.Clear(_seen);
    }

    /// <summary>Clears the counters, and returns whether they showed a new edge or a new count of an edge.</summary>
    public bool Collect()
    {
        var isNew = false;
        var counters = new Span<byte>(Trace.SharedMem, Counters);
        for (int edge = 0, skipped; (skipped = counters[edge..].IndexOfAnyExcept((byte)0)) >= 0;)
        {
            edge += skipped;
            var bit = (byte)(1 << BitOperations.Log2(counters[edge]));
            isNew |= (_seen[edge] & bit) == 0;
            _seen[edge] |= bit;
            counters[edge] = 0;
        }
        Trace.PrevLocation = 0;
        return isNew;
    }
}
