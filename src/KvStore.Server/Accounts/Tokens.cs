using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using KvStore.Server.Access;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Accounts;

/// <summary>
/// Creates and verifies stateless sign-in tokens. A token consists of an HMAC under the cluster's key, the expiry in
/// Unix seconds, the password's stamp (a value that changes whenever the password is set) and the user name. It
/// contains no permissions, so it stays valid when permissions change.
/// </summary>
internal sealed class Tokens(TimeProvider time)
{
    public const int KeyBytes = 32;
    public static readonly TimeSpan Lifetime = TimeSpan.FromHours(1);
    private const int ExpiryAt = HMACSHA256.HashSizeInBytes, StampAt = ExpiryAt + 8, NameAt = StampAt + 8;

    /// <summary>Returns a value that changes each time the password is set.</summary>
    public static ulong StampOf(PasswordRecord password) => BinaryPrimitives.ReadUInt64LittleEndian(password.Salt.Span);

    public string Make(string name, ulong stamp, UserTable users) => Make(name, stamp, KeyOf(users));

    public string Make(string name, ulong stamp, ReadOnlySpan<byte> key)
    {
        Span<byte> token = [.. new byte[NameAt], .. Encoding.UTF8.GetBytes(name)];
        BinaryPrimitives.WriteInt64LittleEndian(token[ExpiryAt..], (time.GetUtcNow() + Lifetime).ToUnixTimeSeconds());
        BinaryPrimitives.WriteUInt64LittleEndian(token[StampAt..], stamp);
        HMACSHA256.HashData(key, token[ExpiryAt..], token[..ExpiryAt]);
        return Base64Url.EncodeToString(token);
    }

    /// <summary>Returns null if the token has expired or was not issued by this cluster.</summary>
    public (string Name, ulong Stamp)? Read(ReadOnlySpan<char> text, UserTable users) =>
        Read(text, KeyOf(users));

    /// <summary>Returns null if the key is empty, or if the token has expired or was not signed with the key.</summary>
    public (string Name, ulong Stamp)? Read(ReadOnlySpan<char> text, ReadOnlySpan<byte> key,
        TokenRenewals? renewals = null)
    {
        Span<byte> token = stackalloc byte[NameAt + EtcdAuthRules.NameBytesMax];
        if (key.IsEmpty
            || Base64Url.DecodeFromChars(text, token, out _, out var length) != System.Buffers.OperationStatus.Done
            || length <= NameAt)
            return null;
        Span<byte> expected = stackalloc byte[ExpiryAt];
        HMACSHA256.HashData(key, token[ExpiryAt..length], expected);
        if (!CryptographicOperations.FixedTimeEquals(expected, token[..ExpiryAt])) return null;
        var expiry = BinaryPrimitives.ReadInt64LittleEndian(token[ExpiryAt..]);
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        if (!(renewals?.TryRenew(BinaryPrimitives.ReadUInt128LittleEndian(token), expiry, now) ?? expiry > now))
            return null;
        return (Encoding.UTF8.GetString(token[NameAt..length]),
            BinaryPrimitives.ReadUInt64LittleEndian(token[StampAt..]));
    }

    /// <summary>Until the cluster has users and a key of its own, only the root of an etcd keyspace signs in.</summary>
    private static ReadOnlySpan<byte> KeyOf(UserTable users) =>
        users.IsEmpty && EtcdAuthorizer.OnlyProtected(users) is { } auth
            ? auth.Record.TokenKey.Span : users.State.TokenKey.Span;
}
