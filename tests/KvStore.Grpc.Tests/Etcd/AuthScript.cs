using Google.Protobuf;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// A fixed sequence of requests for cases that random requests seldom reach: other users' leases, and keys with
/// write-only permission. The sequence leaves no users or roles behind.
/// </summary>
internal static class AuthScript
{
    public const string Password = "pw";

    /// <summary>Returns each request with the name of the user who sends it. An empty name means no user.</summary>
    public static IEnumerable<(string User, IMessage Request)> Requests()
    {
        (string Name, Permission.Types.Type Type, string Key, string End)[] users =
        [
            ("root", Permission.Types.Type.Read, "r", "s"), ("ann", Permission.Types.Type.Readwrite, "a", "b"),
            ("bob", Permission.Types.Type.Write, "w", "x"),
        ];
        foreach (var (name, type, key, end) in users)
        {
            var permission = new Permission { PermType = type, Key = Bytes(key), RangeEnd = Bytes(end) };
            yield return ("", new AuthUserAddRequest { Name = name, Password = Password, Options = new() });
            yield return ("", new AuthRoleAddRequest { Name = name });
            yield return ("", new AuthRoleGrantPermissionRequest { Name = name, Perm = permission });
            yield return ("", new AuthUserGrantRoleRequest { User = name, Role = name });
        }
        yield return ("", new LeaseGrantRequest { ID = 1, TTL = 3_600 });
        yield return ("", new AuthEnableRequest());
        foreach (var id in (long[])[2, 3]) yield return ("root", new LeaseGrantRequest { ID = id, TTL = 3_600 });
        foreach (var (key, lease) in ((string, long)[])[("a1", 1), ("a2", 2), ("a3", 3), ("w1", 3)])
            yield return ("root", new PutRequest { Key = Bytes(key), Lease = lease });

        yield return ("ann", new LeaseLeasesRequest());
        yield return ("ann", new LeaseKeepAliveRequest { ID = 2 });
        foreach (var id in (long[])[1, 2, 3])
            foreach (var user in (string[])["bob", "ann"]) yield return (user, new LeaseRevokeRequest { ID = id });

        yield return ("bob", new PutRequest { Key = Bytes("w1"), IgnoreValue = true });
        yield return ("bob", new PutRequest { Key = Bytes("w1"), IgnoreLease = true });
        foreach (var previous in (bool[])[true, false])
            yield return ("bob", new DeleteRangeRequest { Key = Bytes("w"), RangeEnd = Bytes("x"), PrevKv = previous });

        yield return ("root", new AuthDisableRequest());
        foreach (var (name, _, _, _) in users)
        {
            yield return ("", new AuthUserDeleteRequest { Name = name });
            yield return ("", new AuthRoleDeleteRequest { Role = name });
        }
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
