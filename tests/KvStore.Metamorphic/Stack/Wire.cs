using System.Buffers;
using Grpc.Core;

namespace KvStore.Metamorphic.Stack;

/// <summary>Converts messages to bytes and back. The SDK and the server use different types for some calls.</summary>
internal static class Wire
{
    private static readonly Marshaller<byte[]> Bytes = Marshallers.Create(static bytes => bytes, static bytes => bytes);

    public static Method<byte[], byte[]> Raw(IMethod method) =>
        new(method.Type, method.ServiceName, method.Name, Bytes, Bytes);

    public static byte[] Encode<T>(this Marshaller<T> marshaller, T message)
    {
        var output = new Output();
        marshaller.ContextualSerializer(message, output);
        return output.Buffer.WrittenSpan.ToArray();
    }

    public static T Decode<T>(this Marshaller<T> marshaller, byte[] bytes) =>
        marshaller.ContextualDeserializer(new Input(bytes));

    private sealed class Output : SerializationContext
    {
        public ArrayBufferWriter<byte> Buffer { get; } = new();

        public override IBufferWriter<byte> GetBufferWriter() => Buffer;

        public override void Complete(byte[] payload) => Buffer.Write(payload);

        public override void Complete()
        {
        }
    }

    private sealed class Input(byte[] bytes) : DeserializationContext
    {
        public override int PayloadLength => bytes.Length;

        public override byte[] PayloadAsNewBuffer() => bytes;

        public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => new(bytes);
    }
}
