using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using KvStore.Node.Forwarding;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Server.Access;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>Gives a node one call as if a peer had forwarded it in a frame, and captures the reply.</summary>
internal sealed class FrameCall : ITransport
{
    private readonly TaskCompletionSource<ForwardedReply> _reply =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="certificate">The certificate file of the peer, or null for a connection without TLS.</param>
    /// <param name="method">A method of kvstore.v1.Kv.</param>
    public static async Task<ForwardedReply> MakeAsync(KvStoreServer server, string? certificate, string user,
        string method, IMessage request)
    {
        var (transport, host) = (new FrameCall(), server.Node!.Forwarder.Host!);
        using var presented = certificate is null ? null : X509CertificateLoader.LoadCertificateFromFile(certificate);
        var call = new ForwardedCall
        {
            Id = 1, Method = $"/kvstore.v1.Kv/{method}", Request = request.ToByteString(),
            Headers = { "kvstore-forwarded", "1", CallerAuthenticator.Header, $"1,{user},127.0.0.1,0" },
        };
        new ForwardingLink(new NodeId(99), ownProcess: 1, transport, host).Receive(
            new ForwardingBatch { Sender = 2, Receiver = 1, Calls = { call } },
            new PeerConnection(IPAddress.Loopback, presented), default);
        return await transport._reply.Task.WaitAsync(Patiently.Limit);
    }

    public void Send(NodeId to, PeerFrame frame) => _reply.SetResult(frame.Forwarding.Replies.Single());

    public void Receive(IFrameReceiver receiver) => throw new NotSupportedException();

    public void SetPeers(IReadOnlyDictionary<NodeId, IReadOnlyList<string>> peers) => throw new NotSupportedException();
}
