using System.Buffers;
using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Accounts;

/// <summary>
/// A sign-in to the web console, which a sign-out ends. Its cookie contains the session and the user's token. The
/// cookie is encrypted, because the token alone would stay valid after the sign-out.
/// </summary>
/// <param name="UserId">The id of the user or identity.</param>
/// <param name="Revision">The revision of the user table at the sign-in.</param>
internal sealed record ConsoleSession(uint UserId, ulong Revision)
{
    /// <summary>Distinguishes a cookie from the cluster's tokens, which have no dot, and from JWTs.</summary>
    private const string Prefix = "console.";
    private const int NonceBytes = 12, TagBytes = 16, ContentAt = NonceBytes + TagBytes;
    private const int RevisionAt = sizeof(uint), TokenAt = RevisionAt + sizeof(ulong);

    /// <summary>Whether the session still counts for the user who now has the name in its token.</summary>
    public bool IsOpenFor(uint userId, UserTable users) =>
        userId == UserId && !users.HasSignedOutSince(UserId, Revision);

    /// <summary>Returns the value of the cookie.</summary>
    public string Seal(string token, UserTable users)
    {
        Span<byte> content = [.. new byte[TokenAt], .. Encoding.UTF8.GetBytes(token)];
        BinaryPrimitives.WriteUInt32LittleEndian(content, UserId);
        BinaryPrimitives.WriteUInt64LittleEndian(content[RevisionAt..], Revision);

        Span<byte> cookie = new byte[ContentAt + content.Length];
        RandomNumberGenerator.Fill(cookie[..NonceBytes]);
        using var cipher = CipherOf(users);
        cipher.Encrypt(cookie[..NonceBytes], content, cookie[ContentAt..], cookie[NonceBytes..ContentAt]);
        return Prefix + Base64Url.EncodeToString(cookie);
    }

    /// <summary>Returns null unless the text is a cookie that this cluster has sealed.</summary>
    public static (ConsoleSession Session, string Token)? Unseal(string text, UserTable users)
    {
        if (!text.StartsWith(Prefix, StringComparison.Ordinal)) return null;
        Span<byte> cookie = new byte[text.Length];
        var status = Base64Url.DecodeFromChars(text.AsSpan(Prefix.Length), cookie, out _, out var length);
        if (status != OperationStatus.Done || length <= ContentAt + TokenAt) return null;

        Span<byte> content = new byte[length - ContentAt];
        using var cipher = CipherOf(users);
        try
        {
            cipher.Decrypt(cookie[..NonceBytes], cookie[ContentAt..length], cookie[NonceBytes..ContentAt], content);
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }

        var session = new ConsoleSession(BinaryPrimitives.ReadUInt32LittleEndian(content),
            BinaryPrimitives.ReadUInt64LittleEndian(content[RevisionAt..]));
        return (session, Encoding.UTF8.GetString(content[TokenAt..]));
    }

    private static AesGcm CipherOf(UserTable users)
    {
        Span<byte> key = stackalloc byte[Tokens.KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, users.State.TokenKey.Span, key, salt: [], "console session"u8);
        return new AesGcm(key, TagBytes);
    }
}
