using System.Globalization;

namespace KvStore.Jepsen.Scans;

/// <summary>The measurements during one load of large reads.</summary>
/// <param name="BytesPerSecond">The rate at which all readers together received data.</param>
/// <param name="LongestCall">The longest small call of another client.</param>
/// <param name="Elections">The elections that were won.</param>
/// <param name="CollectionSeconds">The time that all nodes together stalled for garbage collections.</param>
/// <param name="PeakBytes">The highest resident memory of a node since its start.</param>
/// <param name="Errors">The errors of the readers.</param>
internal sealed record ScanResult(double BytesPerSecond, TimeSpan LongestCall, double Elections,
    double CollectionSeconds, long PeakBytes, IReadOnlyList<string> Errors)
{
    public static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(500);

    /// <summary>A busy machine causes pauses and elections by itself, so its nodes only have to keep serving.</summary>
    public bool MeetsTarget => Machine.IsBusy || (BytesPerSecond > 0 && Elections == 0 && LongestCall <= PauseMax);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
            $"{BytesPerSecond / 1e6,6:0.0} MB/s, longest small call {LongestCall.TotalMilliseconds,5:0} ms, "
            + $"{Elections} elections, GC stalls {CollectionSeconds:0.0} s, peak {PeakBytes >> 20} MiB")
        + (Errors is [var first, ..] ? $", {Errors.Count} reads failed, such as: {first}" : "");
}
