using System.Globalization;
using System.Text;
using KvStore.Client;
using KvStore.Shared;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace KvStore.Orleans.Internal;

/// <summary>The keys of one Orleans service. <see cref="Prefix"/> ends with the service id and a slash.</summary>
internal sealed record ServiceKeys(IKvOperations Keys, string Prefix)
{
    public static ServiceKeys Create(IServiceProvider provider, KvOrleansOptions options)
    {
        var service = provider.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        return new(provider.GetKvClient(options.ClientName),
            $"{KeyPrefix.Validate(options.Prefix)}{Segment(service)}/");
    }

    /// <summary>
    /// Returns the <c>TYPE/KEY</c> part of a key, which identifies a grain. Both segments are escaped, because a
    /// grain's type and key can be arbitrary bytes.
    /// </summary>
    public static string Segments(GrainId grain) => $"{Segment(grain.Type.AsSpan())}/{Segment(grain.Key.AsSpan())}";

    public static string Segment(string name) => Segment(Encoding.UTF8.GetBytes(name));

    /// <summary>Percent-encodes the separator, so that different names never produce the same key.</summary>
    private static string Segment(ReadOnlySpan<byte> name)
    {
        var segment = new StringBuilder(name.Length);
        foreach (var next in name)
        {
            if ((char)next is > ' ' and <= '~' and not ('/' or '%')) segment.Append((char)next);
            else segment.Append(CultureInfo.InvariantCulture, $"%{next:X2}");
        }
        return segment.ToString();
    }
}
