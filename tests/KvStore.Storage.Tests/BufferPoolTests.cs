namespace KvStore.Storage.Tests;

public sealed class BufferPoolTests
{
    [Theory, InlineData(2 << 20, 8), InlineData(5 << 20, 0)]
    public void Few_large_buffers_are_kept(int bytes, int keptMax)
    {
        var first = Enumerable.Range(0, 12).Select(_ => BufferPool.Rent(bytes)).ToList();
        first.ForEach(BufferPool.Return);

        Assert.InRange(first.Count(_ => first.Contains(BufferPool.Rent(bytes))), 0, keptMax);
    }
}
