namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>One pass of a <see cref="JobSearch{TJob}"/>, in which each job is tried at most once.</summary>
internal sealed class JobSearchPass(bool isExhaustive)
{
    /// <summary>Whether the pass has to try the started jobs before it ends without a result.</summary>
    public bool IsExhaustive => isExhaustive;

    /// <summary>The candidates already tried. Later listings omit them, so that the pass terminates.</summary>
    public HashSet<(KvBytes Key, ulong Revision)> Tried { get; } = [];

    /// <summary>Whether a listing has included the started jobs.</summary>
    public bool HasSwept { get; set; }

    /// <summary>
    /// Whether the pass has skipped a job that may become available without a change to its key, so that no watch event
    /// would announce it.
    /// </summary>
    public bool HasSkipped { get; set; }
}
