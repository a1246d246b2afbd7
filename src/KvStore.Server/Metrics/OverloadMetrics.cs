using System.Diagnostics.Metrics;
using KvStore.Server.Overload;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Metrics;

/// <summary>
/// The metrics of the admission control, from which an overload is diagnosed. They name a user and an address, as
/// Diagnostics.Top does for the same permission, and no key.
/// </summary>
internal static class OverloadMetrics
{
    public static void Describe(Meter meter, AdmissionController admission)
    {
        meter.CreateObservableGauge("kvstore_admission_limit", () => admission.ReadCounts().Limit,
            description: "The work that may run at once, in small calls. It adapts to the duration of calls.");
        meter.CreateObservableGauge("kvstore_admission_waiting_calls", () => admission.ReadCounts().Waiting,
            description: "Calls that wait for admission.");
        meter.CreateObservableCounter("kvstore_admission_refusals_total", () => admission.ReadCounts().Refusals,
            description: "Requests and batches that were refused because of an overload.");
        meter.CreateObservableGauge("kvstore_overload_seconds", () => admission.ReadOverload()?.Seconds ?? 0L,
            description: $"During an overload, the seconds among the last {OverloadHistory.WindowSeconds} in which "
                + "calls were delayed or refused. Investigate if it is above 0.");
        meter.CreateObservableGauge("kvstore_overload_source_ratio", () => LargestSource(admission.ReadOverload()),
            description: "During an overload, the largest source's share of the delayed and refused work, with its "
                + "`user` and `client` address.");
    }

    private static Measurement<double>[] LargestSource(OverloadReport? overload) => overload is null ? [] :
    [
        new(overload.Share, new("user", overload.Source.User),
            new("client", CallOrigins.AddressOf(overload.Source.Client))),
    ];
}
