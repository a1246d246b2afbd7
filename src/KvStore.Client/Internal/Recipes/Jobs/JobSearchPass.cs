namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>One pass of a <see cref="JobSearch{TJob}"/>, which tries each job once unless its lock is lost.</summary>
internal sealed class JobSearchPass(bool isExhaustive)
{
    /// <summary>
    /// Whether the pass must also try the jobs that are already started, and may have been abandoned, before it reports
    /// that no job is available.
    /// </summary>
    public bool IsExhaustive => isExhaustive;

    /// <summary>The jobs that this pass has tried. Later scans omit them, so that the pass runs out of jobs.</summary>
    public HashSet<(KvBytes Key, ulong Revision)> Tried { get; } = [];

    /// <summary>Whether a scan in this pass has included the jobs that are already started.</summary>
    public bool HasSwept { get; set; }

    /// <summary>
    /// Whether the pass has skipped a job that may become available without a change to its key, so that no watch event
    /// would announce it.
    /// </summary>
    public bool HasSkipped { get; set; }
}
