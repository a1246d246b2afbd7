namespace KvStore.Server.Http.Endpoints;

/// <summary>The keys of a list or a query that come from one snapshot, as the parameter <c>snapshot</c> says.</summary>
internal enum SnapshotExtent
{
    /// <summary>Each page. Its cursor holds only a position, and never expires.</summary>
    Page,

    /// <summary>All pages. The cursor also holds the snapshot, and expires with its history.</summary>
    All,

    /// <summary>No snapshot across ranges, which a page reads one after another.</summary>
    Range,
}
