using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Access;

namespace KvStore.Server.Guards;

/// <summary>
/// Replaces the range bounds that a caller may not see. A placeholder lies in the same gap between the caller's
/// permissions as its bound, so the ranges keep their order and every permitted key stays in its range. It depends only
/// on the permissions and on the bound's position in the list.
/// </summary>
internal static class HiddenBounds
{
    public static void Replace(IEnumerable<RangeDescriptor> ranges, KeyView view)
    {
        foreach (var ofKeyspace in ranges.GroupBy(range => range.Keyspace))
        {
            var keyspace = ofKeyspace.Key;
            var shown = ofKeyspace.SelectMany(range => (ByteString[])[range.Start, range.End]).Distinct()
                .OrderBy(bound => Convert.ToHexString(bound.Span), StringComparer.Ordinal).Index()
                .ToDictionary(bound => bound.Item, bound => Show(view, keyspace, bound.Item, bound.Index));

            foreach (var range in ofKeyspace)
            {
                range.Start = shown[range.Start];
                range.End = shown[range.End];
                range.Keyspace = view.NameOf(keyspace);
            }
        }
    }

    private static ByteString Show(KeyView view, string keyspace, ByteString bound, int position)
    {
        if (view.Sees(keyspace, bound.Span)) return bound;
        var (start, end) = view.GapAround(keyspace, bound.Span)!.Value;

        // The placeholder continues the gap's start with enough zeros to stay below the gap's end.
        var endContinuesStart = !end.IsEmpty && end.Span.StartsWith(start.Span);
        var zerosOfEnd = endContinuesStart ? end.Span[start.Length..].IndexOfAnyExcept((byte)0) : 0;

        // If the end adds only zeros to the start, so does the bound, which therefore reveals nothing.
        if (zerosOfEnd < 0) return bound;

        var name = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"hidden-{position:D6}"));
        return UnsafeByteOperations.UnsafeWrap((byte[])[.. start.Span, .. new byte[zerosOfEnd + 1], .. name]);
    }
}
