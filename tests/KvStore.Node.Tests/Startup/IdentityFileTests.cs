using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;

namespace KvStore.Node.Tests.Startup;

/// <summary>
/// Tests that the IDENTITY file stores each admission state of a node in the same format as earlier releases.
/// </summary>
public sealed class IdentityFileTests
{
    [Theory]
    [InlineData(AdmissionState.InitialMember, 3UL, 0UL, null)]
    [InlineData(AdmissionState.Unassigned, 0UL, 0UL, null)]
    [InlineData(AdmissionState.AwaitingReplacement, 3UL, 0UL, "18446744073709551615")]
    [InlineData(AdmissionState.Admitted, 3UL, 0UL, "0")]
    [InlineData(AdmissionState.Admitted, 3UL, 17UL, "17")]
    public void Each_state_keeps_its_stored_form(AdmissionState state, ulong node, ulong lost, string? joinedAfter)
    {
        var disk = new MemoryFileSystem();
        disk.CreateDirectory("/data");
        new NodeIdentity(new byte[32], new NodeId(node), new byte[NodeIdentity.IncarnationBytes])
        {
            Admission = state, LostReplica = new ReplicaId(lost),
        }.Write(disk, "/data");

        var lines = ChecksummedText.Decode("kvstore-identity 1", DurableFile.Read(disk, "/data/IDENTITY")!);
        Assert.Equal(joinedAfter, lines.SingleOrDefault(line => line[0] == "joined-after")?[1]);
        var read = NodeIdentity.Read(disk, "/data")!;
        Assert.Equal((state, new ReplicaId(lost)), (read.Admission, read.LostReplica));
        Assert.False(read.MayOwn(new ReplicaId(lost)));
        Assert.Equal(state != AdmissionState.AwaitingReplacement, read.MayOwn(new ReplicaId(lost + 1)));
    }
}
