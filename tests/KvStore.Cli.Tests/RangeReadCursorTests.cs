using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Cli.Tests;

/// <summary>The position of a backup within a range.</summary>
public sealed class RangeReadCursorTests
{
    /// <summary>
    /// Each read goes to a random simulated node. A node may support only reads in key order, may return the keys of
    /// one revision in any order, may serve only part of the range, and may fail after any response. The reader may
    /// also restart from its resume token.
    /// </summary>
    [Fact]
    public void Each_key_is_returned_once_across_failures_splits_and_releases()
    {
        for (var seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var stored = Enumerable.Range(1, 40).Select(key => new KeyValue
            {
                Key = ByteString.CopyFrom((byte)key), ModRevision = (ulong)random.Next(1, 15),
            }).ToList();
            var (cursor, returned) = (new RangeReadCursor(KvRange.All), new List<KvEntry>());
            while (!cursor.IsAtEnd)
            {
                var split = (byte)random.Next(1, 80);
                var isSplit = cursor.Start.Length == 0 || cursor.Start.Span[0] < split;
                var request = cursor.BeginCall(isSplit ? new[] { split } : []);
                var keys = new KvRange(request.Start.Memory, request.End.Memory);
                var byRevision = random.Next(3) > 0;
                var sent = stored.Where(kv => KeyIntervals.Contains(keys, kv.Key.Memory));
                if (byRevision)
                    sent = sent.Where(kv => kv.ModRevision >= request.MinModRevision)
                        .OrderBy(kv => (kv.ModRevision, random.Next()));
                var responses = sent.Chunk(random.Next(1, 5)).ToList();
                var delivered = random.Next(responses.Count + 2);
                foreach (var kvs in responses.Take(delivered))
                    returned.AddRange(cursor.Advance(new ReadRangeResponse { ByRevision = byRevision, Kvs = { kvs } }));
                if (delivered > responses.Count) returned.AddRange(cursor.EndCall());
                if (random.Next(2) == 0) cursor = new RangeReadCursor(KvRange.All, cursor.ToToken());
            }
            Assert.Equal(Enumerable.Range(1, 40), returned.Select(entry => (int)entry.Key.Span[0]).Order());
        }
    }
}
