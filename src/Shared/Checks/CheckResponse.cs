using System.Text.Json.Serialization;

namespace KvStore.Shared.Checks;

/// <summary>The fault runner's response to a <see cref="CheckRequest"/>, as a line of JSON on its output.</summary>
/// <param name="Findings">Null if the check ended without a verdict.</param>
/// <param name="Failure">The reason why there is no verdict, or why the check's data could not be removed.</param>
internal sealed record CheckResponse(CheckFindings? Findings, CheckFailure? Failure);

/// <param name="Verdict"><c>Linearizable</c>, <c>NotLinearizable</c> or <c>Unknown</c>.</param>
/// <param name="Explanation">The cause of an unknown verdict and its remedy, or null.</param>
/// <param name="Text">All findings for a terminal. The last line is the verdict.</param>
/// <param name="LeftOut">The faults that were not injected, each with the reason.</param>
/// <param name="LeftOutWorkloads">The workloads that the store cannot run, each with the reason.</param>
internal sealed record CheckFindings(string Verdict, string? Explanation, string Text, long Completed, long Failed,
    long Unknown, int Faults, CheckOmission[] LeftOut, CheckWorkloadOmission[] LeftOutWorkloads, CheckGap[] Gaps);

internal sealed record CheckOmission(string Faults, string Reason);

internal sealed record CheckWorkloadOmission(string Workload, string Reason);

/// <summary>The longest time for which one kind of call did not succeed, and when that time began.</summary>
internal sealed record CheckGap(string Workload, string Operation, long Milliseconds, long AtMilliseconds);

internal sealed record CheckFailure(CheckFailureKind Kind, string Message);

internal enum CheckFailureKind
{
    Other,
    Usage,
    Unavailable,
    Permission,
}

[JsonSerializable(typeof(CheckRequest))]
[JsonSerializable(typeof(CheckResponse))]
internal sealed partial class CheckJson : JsonSerializerContext;
