using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Guards;
using KvStore.StateMachine.Users;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;
using Records = KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>Tests the placeholders on all short keys of a small alphabet, which has every corner case.</summary>
public sealed class HiddenBoundsTests
{
    private static readonly ByteString[] Keys =
    [
        .. Enumerable.Range(1, 3).SelectMany(KeysOfLength).Select(key => ByteString.CopyFrom(key))
            .OrderBy(key => Convert.ToHexString(key.Span), StringComparer.Ordinal),
    ];

    [Fact]
    public void Ranges_stay_in_order_and_keep_all_permitted_keys()
    {
        var random = new Random(1);
        for (var round = 0; round < 500; round++)
        {
            var role = new Records.RoleRecord { Permissions = { Enumerable.Range(0, 3).Select(_ => Permit(random)) } };
            var rights = new UserPermissions(new Records.UserRecord(), [role]);
            ByteString[] bounds = [ByteString.Empty, .. Keys.Where(_ => random.Next(6) == 0), ByteString.Empty];
            var actual = bounds.Zip(bounds.Skip(1), (start, end) =>
                new RangeDescriptor { Keyspace = "shop", Start = start, End = end }).ToList();

            var shown = actual.ConvertAll(range => range.Clone());
            HiddenBounds.Replace(shown, new KeyView(rights, map: null));

            Assert.All(shown, range => Assert.False(KeysOf(range).IsEmpty));
            Assert.Equal(shown.SkipLast(1).Select(range => range.End), shown.Skip(1).Select(range => range.Start));
            var permitted = rights.Readable("shop").Concat(rights.Writable("shop")).ToList();
            foreach (var key in Keys.Where(key => permitted.Exists(keys => keys.Contains(key.Span))))
                Assert.Equal(actual.FindIndex(Holds(key)), shown.FindIndex(Holds(key)));
        }

        static Predicate<RangeDescriptor> Holds(ByteString key) => range => KeysOf(range).Contains(key.Span);
    }

    private static KeyBounds KeysOf(RangeDescriptor range) => new(range.Start.Memory, range.End.Memory);

    private static IEnumerable<byte[]> KeysOfLength(int length) => length == 0 ? [[]]
        : KeysOfLength(length - 1).SelectMany(_ => (byte[])[0, 1, 255], (head, last) => (byte[])[.. head, last]);

    private static Records.PermissionRecord Permit(Random random)
    {
        var start = random.Next(Keys.Length);
        return new Records.PermissionRecord
        {
            Keyspace = "shop", Rights = (uint)random.Next(1, 4), Start = Keys[start],
            End = Keys.ElementAtOrDefault(start + random.Next(1, 8)) ?? ByteString.Empty,
        };
    }
}
