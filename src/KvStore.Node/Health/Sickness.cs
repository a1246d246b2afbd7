using KvStore.Raft;

namespace KvStore.Node.Health;

/// <summary>
/// The course of a node's sickness. It ends only after a probation without symptoms, so that one incident moves the
/// leaders once away and once back. The default value is a node that has never been sick.
/// </summary>
/// <param name="Ailment">The last symptom, or none if the node is healthy.</param>
/// <param name="LastSymptom">When a symptom was last found.</param>
/// <param name="Probation">The time after the last symptom at which the node is healthy again.</param>
internal readonly record struct Sickness(Ailment Ailment, MonotonicTime LastSymptom, TimeSpan Probation)
{
    public static readonly TimeSpan ProbationMin = TimeSpan.FromSeconds(30), ProbationMax = TimeSpan.FromMinutes(16);

    /// <summary>A node that becomes sick within this time after its recovery gets twice the last probation.</summary>
    private static readonly TimeSpan Relapse = TimeSpan.FromMinutes(10);

    public Sickness Next(Ailment symptom, MonotonicTime now)
    {
        if (symptom == Ailment.None) return now - LastSymptom >= Probation ? this with { Ailment = symptom } : this;
        if (Ailment != Ailment.None) return new(symptom, now, Probation);
        var probation = now - LastSymptom < Probation + Relapse ? 2 * Probation.Ticks : 0;
        return new(symptom, now, new TimeSpan(Math.Clamp(probation, ProbationMin.Ticks, ProbationMax.Ticks)));
    }
}
