using System.Text;
using KvStore.Node.Tests.StateMachine;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Memory;

public sealed class SpareIndexTests
{
    [Fact]
    public void The_memory_of_compacted_keys_is_spare_until_other_keys_take_it()
    {
        using var group = GroupHarness.WithRange(out _);
        var store = group.Store;
        Write(1, (key, revision, sub) => store.Put(key, "1"u8, revision, sub, 0));
        Write(2, (key, revision, sub) => store.Delete(key, revision, sub));
        Assert.Equal(0, store.SpareIndexBytes);
        store.Compact(new Revision(2));
        var spare = store.SpareIndexBytes;
        Assert.InRange(spare, 100 * 100, 100 * 200);
        Write(3, (key, revision, sub) => store.Put(key, "1"u8, revision, sub, 0));
        Assert.InRange(store.SpareIndexBytes, 0, spare / 2);

        void Write(ulong revision, Action<byte[], Revision, uint> write)
        {
            for (var i = 0u; i < 100; i++) write(Encoding.UTF8.GetBytes($"key/{i:000}"), new Revision(revision), i);
            store.Publish(new Revision(revision));
        }
    }
}
