namespace KvStore.Node.Measures;

/// <summary>A key at which a range may be split.</summary>
/// <param name="Key">The first key of the upper part.</param>
/// <param name="BytesBelow">The lower part's fraction of the range's bytes.</param>
/// <param name="LoadBelow">The lower part's fraction of the range's load.</param>
/// <param name="IsLoadSteady">Whether earlier and later requests were divided in the same way.</param>
internal readonly record struct SplitPoint(ReadOnlyMemory<byte> Key, double BytesBelow, double LoadBelow,
    bool IsLoadSteady);
