using Grpc.Core;
using KvStore.Protocol;

namespace KvStore.Client.Internal.Transport;

/// <summary>Opens a simulated channel. The parameters are those of <see cref="NodeChannel.Open"/>.</summary>
internal delegate ChannelBase ChannelFactory(string address, IConnectionObserver observer, Func<string> clusterId,
    Func<int?> generation);
