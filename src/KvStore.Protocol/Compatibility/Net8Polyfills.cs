// The newer .NET APIs that this project and the client use. Only the build for .NET 8 compiles this file. Each type is
// declared in the namespace of its original, so that no other file needs a conditional.
#if !NET9_0_OR_GREATER
namespace System
{
    internal static class ConvertPolyfills
    {
        extension(Convert)
        {
            public static string ToHexStringLower(ReadOnlySpan<byte> bytes) =>
                Convert.ToHexString(bytes).ToLowerInvariant();
        }
    }
}

namespace System.Buffers.Text
{
    internal static class Base64Url
    {
        public static string EncodeToString(ReadOnlySpan<byte> bytes) =>
            Convert.ToBase64String(bytes).TrimEnd('=').Replace('+', '-').Replace('/', '_');

        /// <exception cref="FormatException">The text is not Base64url.</exception>
        public static byte[] DecodeFromChars(string text)
        {
            var base64 = text.Trim().Replace('-', '+').Replace('_', '/');
            return Convert.FromBase64String(base64.PadRight((base64.Length + 3) / 4 * 4, '='));
        }
    }
}

namespace System.Threading
{
    internal sealed class Lock
    {
        private readonly object _monitor = new();

        public Scope EnterScope()
        {
            Monitor.Enter(_monitor);
            return new Scope(_monitor);
        }

        public readonly ref struct Scope(object monitor)
        {
            public void Dispose() => Monitor.Exit(monitor);
        }
    }
}

namespace System.Linq
{
    internal static class EnumerablePolyfills
    {
        public static IEnumerable<(int Index, T Item)> Index<T>(this IEnumerable<T> source) =>
            source.Select((item, index) => (index, item));
    }
}

namespace System.Runtime.CompilerServices
{
    [AttributeUsage(AttributeTargets.Method | AttributeTargets.Constructor | AttributeTargets.Property)]
    internal sealed class OverloadResolutionPriorityAttribute(int priority) : Attribute
    {
        public int Priority => priority;
    }
}

namespace System.Security.Cryptography.X509Certificates
{
    internal static class X509CertificateLoader
    {
        public static X509Certificate2 LoadPkcs12(byte[] data, string? password) => new(data, password);
    }
}
#endif
