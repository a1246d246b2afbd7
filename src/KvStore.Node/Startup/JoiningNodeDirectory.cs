using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Startup;

/// <summary>
/// The data directory of a node that has no node id yet. The directory stays locked while the node asks to join. Its
/// random id (the incarnation) is stored durably before the first join request, so a repeated request gets the same
/// node id, even after a crash.
/// </summary>
public sealed class JoiningNodeDirectory : IDisposable
{
    private readonly IFileSystem _fileSystem;
    private readonly string _path;
    private readonly IDisposable _lock;

    private JoiningNodeDirectory(
        IFileSystem fileSystem, string path, IDisposable @lock, ReadOnlyMemory<byte> incarnation) =>
        (_fileSystem, _path, _lock, Incarnation) = (fileSystem, path, @lock, incarnation);

    public ReadOnlyMemory<byte> Incarnation { get; }

    /// <summary>Opens the directory, or returns null if it already has a node id.</summary>
    /// <exception cref="NodeStartException">The directory is in use, is corrupt, or cannot be written.</exception>
    public static JoiningNodeDirectory? Open(string path, IFileSystem fileSystem, ulong seed)
    {
        ArgumentNullException.ThrowIfNull(fileSystem);
        IDisposable? held = null;
        try
        {
            held = DataDirectory.Hold(path, fileSystem);
            var identity = NodeIdentity.Read(fileSystem, path);
            if (identity is { Admission: not AdmissionState.Unassigned })
            {
                held.Dispose();
                return null;
            }

            if (identity is null)
            {
                DataDirectory.RefuseLeftovers(path, fileSystem);
                identity = new NodeIdentity(default, NodeId.None, NodeIdentity.DrawIncarnation(new SeededRandom(seed)))
                {
                    Admission = AdmissionState.Unassigned,
                };
                identity.Write(fileSystem, path);
            }

            return new JoiningNodeDirectory(fileSystem, path, held, identity.Incarnation);
        }
        catch (IOException unusable)
        {
            held?.Dispose();
            throw new NodeStartException($"the data directory {path} cannot be used: {unusable.Message}", unusable);
        }
        catch
        {
            held?.Dispose();
            throw;
        }
    }

    /// <summary>Durably records that the cluster has admitted the node.</summary>
    /// <param name="clusterId">The cluster's id.</param>
    /// <param name="node">The node id that the cluster assigned.</param>
    /// <param name="lostReplica">The highest replica id that was lost with an earlier directory, or none.</param>
    public void Admit(ReadOnlyMemory<byte> clusterId, NodeId node, ReplicaId lostReplica) =>
        new NodeIdentity(clusterId, node, Incarnation)
        {
            Admission = AdmissionState.Admitted, LostReplica = lostReplica,
        }.Write(_fileSystem, _path);

    /// <summary>Durably records that the node waits for an operator to let it replace a lost node.</summary>
    public void AwaitReplacement(ReadOnlyMemory<byte> clusterId, NodeId node) =>
        new NodeIdentity(clusterId, node, Incarnation) { Admission = AdmissionState.AwaitingReplacement }
            .Write(_fileSystem, _path);

    public void Dispose() => _lock.Dispose();
}
