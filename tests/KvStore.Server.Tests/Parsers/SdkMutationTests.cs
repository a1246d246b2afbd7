using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Client.Internal.Operations;
using KvStore.Client.Internal.Watching;
using KvStore.Client.Internal.Wire;
using KvStore.Protocol.Wire;
using KvStore.Tests;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Parsers;

/// <summary>Covers the SDK's wire reader and its watch resume tokens.</summary>
public sealed class SdkMutationTests
{
    private const int ChecksumBytes = sizeof(uint);

    private static readonly string Token = new KvResumeToken(WatchPositions.Empty("default")
        .With(new WatchPosition(new KvRange("a", "g"), 1, 10))
        .With(new WatchPosition(new KvRange("g", ""), 2, 2000))).ToString();

    [Fact]
    public void A_mutated_answer_is_read_or_refused_clearly()
    {
        var answer = new V1.GetResponse
        {
            Header = new() { RangeId = 1, Epoch = 2, Revision = 300 },
            Kv = new()
            {
                Value = ByteString.CopyFromUtf8("value"), CreateRevision = 7, ModRevision = 300, Version = 2, Lease = 5,
            },
        };
        // The operation never completes, so it needs no pool to return to.
        var operation = new Operation(null!) { Kind = OperationKind.Get, Key = "key"u8.ToArray() };
        var refused = new Mutations(answer.ToByteArray()).Check(
            bytes => OperationWire.ReadAnswer(operation, bytes), error => error is FormatException);
        Assert.NotEqual(0, refused);
    }

    [Fact]
    public void A_mutated_resume_token_is_refused_or_has_the_same_positions() =>
        new Mutations(Encoding.ASCII.GetBytes(Token)) { Count = 300 }.Check(
            text => Assert.Equal(Token, KvResumeToken.Parse(Encoding.Latin1.GetString(text)).ToString()),
            error => error is KvInvalidArgumentException);

    [Fact]
    public void A_malformed_resume_token_with_a_correct_checksum_is_refused_clearly()
    {
        var refused = new Mutations(Base64Url.DecodeFromChars(Token)[..^ChecksumBytes]).Check(
            content => KvResumeToken.Parse(WithChecksum(content)), error => error is KvInvalidArgumentException);
        Assert.NotEqual(0, refused);
    }

    /// <summary>Appends the FNV-1a hash of the content and encodes both as text.</summary>
    private static string WithChecksum(byte[] content)
    {
        var checksum = new byte[ChecksumBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(
            checksum, content.Aggregate(2166136261u, (hash, next) => (hash ^ next) * 16777619u));
        return Base64Url.EncodeToString([.. content, .. checksum]);
    }
}
