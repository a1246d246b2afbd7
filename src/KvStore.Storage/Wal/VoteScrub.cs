using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Wal;

/// <summary>Verifies the votes file in one step.</summary>
internal sealed class VoteScrub(VoteFile votes) : IScrubTarget
{
    public long End => 1;

    public ScrubStep Verify(long position) => ScrubStep.Last(votes.Verify());
}
