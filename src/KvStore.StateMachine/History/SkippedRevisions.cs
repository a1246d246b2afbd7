using System.Collections.Immutable;
using Google.Protobuf;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.History;

/// <summary>
/// The revisions that a merge has skipped for some keys. A merged range continues at the greater revision of its two
/// source ranges and has no earlier history. The keys of the range with the lower revision did not change in between,
/// so a read or a watch at that range's last revision can continue at the merged range's first revision. Immutable.
/// </summary>
internal sealed class SkippedRevisions
{
    /// <summary>
    /// The maximum number of skips that are kept through a series of merges. It must never change, because all replicas
    /// must agree.
    /// </summary>
    private const int SkipsMax = 64;

    public static readonly SkippedRevisions None = new([], Revision.Zero);

    /// <summary>The skips, oldest first.</summary>
    private readonly ImmutableArray<Skip> _skips;

    /// <summary>The revision at which all skips end.</summary>
    private readonly Revision _through;

    private SkippedRevisions(ImmutableArray<Skip> skips, Revision through) => (_skips, _through) = (skips, through);

    /// <summary>
    /// An interval of keys that had no writes after the given revision, up to and including <see cref="_through"/>.
    /// </summary>
    private readonly record struct Skip(KeyBounds Keys, Revision After);

    /// <summary>
    /// If a merge skipped the given revision for these keys, returns the revision at the end of the skipped interval.
    /// Otherwise returns the given revision.
    /// </summary>
    public Revision Forward(KeyBounds keys, Revision at) => at < _through && EarliestFor(keys) <= at ? _through : at;

    /// <inheritdoc cref="Forward(KeyBounds, Revision)"/>
    public Revision Forward(ReadOnlySpan<byte> key, Revision at) =>
        at < _through ? Forward(KeyBounds.Single(key), at) : at;

    /// <summary>
    /// If a merge raised the range to its newest revision without a write, returns the revision from which the range
    /// was raised. Otherwise returns the newest revision.
    /// </summary>
    public Revision BeforeSkip(KeyBounds range, Revision newest) => newest == _through ? EarliestFor(range) : newest;

    /// <summary>Returns the skips of a range after its revision is raised without a write.</summary>
    public SkippedRevisions RaisedTo(Revision revision, KeyBounds range, Revision newest)
    {
        if (revision == newest) return this;
        // Clip the skips to the range. A skip from before a split also covers keys of other ranges, which may have been
        // written since.
        var extended = (newest == _through ? _skips : [])
            .Select(skip => skip with { Keys = skip.Keys.Within(range) }).Where(skip => !skip.Keys.IsEmpty);
        return Of([.. extended, new Skip(range, newest)], revision);
    }

    /// <summary>
    /// Combines the skips of two ranges. Both must already have been raised to the merged range's first revision.
    /// </summary>
    public static SkippedRevisions Merge(SkippedRevisions lower, SkippedRevisions upper, Revision revision) =>
        Of([.. new[] { lower, upper }.Where(each => each._through == revision).SelectMany(each => each._skips)],
            revision);

    public SkippedRevisions CompactedTo(Revision revision) => revision > _through ? None : this;

    public SkippedRevisionsState? Capture() => _skips.IsEmpty ? null : new SkippedRevisionsState
    {
        Through = _through.Value,
        Skips =
        {
            _skips.Select(skip => new SkipState
            {
                Start = ByteString.CopyFrom(skip.Keys.Start.Span), End = ByteString.CopyFrom(skip.Keys.End.Span),
                After = skip.After.Value,
            }),
        },
    };

    public static SkippedRevisions From(SkippedRevisionsState? state) => state is null ? None : Of(
        [.. state.Skips.Select(skip => new Skip(new(skip.Start.Memory, skip.End.Memory), new Revision(skip.After)))],
        new Revision(state.Through));

    private static SkippedRevisions Of(ImmutableArray<Skip> skips, Revision through) =>
        skips.IsEmpty ? None : new([.. skips.TakeLast(SkipsMax)], through);

    private Revision EarliestFor(KeyBounds keys)
    {
        var earliest = _through;
        foreach (var skip in _skips)
            if (skip.After < earliest && skip.Keys.Covers(keys)) earliest = skip.After;
        return earliest;
    }
}
