using System.Net.Sockets;
using KvStore.Protocol.Platform;

namespace KvStore.Server.Peers;

/// <summary>
/// Copies bytes between two sockets in both directions. It reads only after it has written its one buffer per
/// direction, so a slow receiver makes the sender wait, as on a direct connection.
/// </summary>
internal static class SocketSplice
{
    private const int BufferBytes = 128 << 10;

    /// <summary>Blocks until one side closes its connection.</summary>
    /// <param name="count">Receives the number of bytes after each write.</param>
    /// <exception cref="SocketException">A connection has failed.</exception>
    public static void Run(Socket one, Socket other, TimeSpan silenceMax, Action<int> count)
    {
        one.Blocking = other.Blocking = false;
        Direction[] directions = [new(one, other), new(other, one)];
        List<Socket> readable = [], writable = [];
        while (true)
        {
            readable.Clear();
            writable.Clear();
            foreach (var direction in directions)
            {
                if (!direction.TryCopy(count)) return;
                if (direction.HasUnsent) writable.Add(direction.To);
                else readable.Add(direction.From);
                TcpLivenessTimeout.Follow(direction.To, silenceMax);
            }
            Socket.Select(readable, writable, null, silenceMax / 4);
        }
    }

    private sealed class Direction(Socket from, Socket to)
    {
        private readonly byte[] _buffer = new byte[BufferBytes];
        private Memory<byte> _unsent;

        public Socket From => from;

        public Socket To => to;

        public bool HasUnsent => !_unsent.IsEmpty;

        /// <summary>Copies what it can without waiting. Returns false at the end of the stream.</summary>
        public bool TryCopy(Action<int> count)
        {
            SocketError error;
            if (!HasUnsent)
            {
                var read = from.Receive(_buffer.AsSpan(), SocketFlags.None, out error);
                if (WouldBlock(error)) return true;
                if (read == 0) return false;
                _unsent = _buffer.AsMemory(0, read);
            }
            var sent = to.Send(_unsent.Span, SocketFlags.None, out error);
            if (WouldBlock(error)) return true;
            _unsent = _unsent[sent..];
            count(sent);
            return true;
        }

        private static bool WouldBlock(SocketError error) => error switch
        {
            SocketError.Success => false,
            SocketError.WouldBlock or SocketError.IOPending => true,
            _ => throw new SocketException((int)error),
        };
    }
}
