using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace KvStore.Server.Pipeline;

/// <summary>Applies a method's marshallers to messages that do not travel over HTTP/2.</summary>
internal static class MessageBytes
{
    public static T Parse<T>(this Marshaller<T> marshaller, ByteString bytes) =>
        marshaller.ContextualDeserializer(new Input(bytes));

    /// <param name="size">The serialized size of the message.</param>
    public static ByteString Serialize<T>(this Marshaller<T> marshaller, T message, int size)
    {
        var buffer = new ArrayBufferWriter<byte>(Math.Max(1, size));
        marshaller.ContextualSerializer(message, new Output(buffer));
        return UnsafeByteOperations.UnsafeWrap(buffer.WrittenMemory);
    }

    private sealed class Input(ByteString bytes) : DeserializationContext
    {
        public override int PayloadLength => bytes.Length;

        public override byte[] PayloadAsNewBuffer() => bytes.ToByteArray();

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(bytes.Memory);
    }

    private sealed class Output(ArrayBufferWriter<byte> buffer) : SerializationContext
    {
        public override IBufferWriter<byte> GetBufferWriter() => buffer;

        public override void Complete(byte[] payload) => buffer.Write(payload);

        public override void Complete()
        {
        }
    }
}
