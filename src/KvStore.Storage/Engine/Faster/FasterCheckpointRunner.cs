using System.Runtime.ExceptionServices;
using FASTER.core;
using KvStore.Raft;
using KvStore.Storage.Engine.LogFiles;
using KvStore.Storage.Engine.Pages;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Runs a store's checkpoints one at a time, each on its own thread, from fixing the checkpoint's position in the log
/// (the cut) to the commit (docs/internals/decisions/record-store.md).
/// </summary>
internal sealed class FasterCheckpointRunner(FasterKV<RecordId, SpanByte> store, FasterCheckpoints checkpoints,
    FasterDevice device, PageWriteScheduler pages, LogFileSet files, FasterFileGuard guard, TimeSpan timeout)
{
    /// <summary>A recursive deletion takes a while, so it can hit more than one attempt.</summary>
    private const int CommitAttempts = 3;

    private volatile Exception? _failure;
    private volatile bool _isRunning;
    /// <summary>
    /// The thread of the newest checkpoint. It can still be running after the checkpoint has timed out.
    /// </summary>
    private Task _committing = Task.CompletedTask;

    /// <summary>The failure of a checkpoint or of a write to the log. The store then refuses all changes.</summary>
    public Exception? Failure => _failure ?? device.Failure;

    public bool IsRunning => _isRunning;

    /// <summary>
    /// Starts a checkpoint at the current end of the log. The appending thread calls it while no checkpoint is running.
    /// </summary>
    /// <param name="refreshWriter">Lets the appending session take part in FASTER's state machine.</param>
    /// <param name="completed">Receives the failure, or null once the checkpoint is durable.</param>
    public void Begin(Action refreshWriter, Action<Exception?> completed)
    {
        (_isRunning, pages.IsDeferralDisabled) = (true, true);
        // Retry until the checkpoint starts, because the previous checkpoint's thread may not have released FASTER's
        // state machine yet.
        var isStarted =
            SpinWait.SpinUntil(() => store.TryInitiateHybridLogCheckpoint(out _, CheckpointType.FoldOver), timeout);
        Invariant.That(isStarted, "one checkpoint at a time");
        // Refresh the writer's session until it has entered the checkpoint. This happens before the writer appends
        // again, so the checkpoint's position in the log is the current end of the log.
        while (store.SystemState.Phase is not (Phase.WAIT_FLUSH or Phase.PERSISTENCE_CALLBACK or Phase.REST))
            refreshWriter();
        _ = RunAsync(completed);
    }

    /// <summary>Returns when no checkpoint's thread uses the store any more.</summary>
    public void WaitUntilIdle() => SpinWait.SpinUntil(() => _committing.IsCompleted);

    /// <returns>Null, or the reason why the checkpoint was abandoned. The store then remains usable.</returns>
    private IOException? FlushAndCommit(CancellationTokenSource deadline)
    {
        WaitForFlush();

        var obstacle = RestoreLog(deadline) ?? Commit(deadline);
        checkpoints.End();
        return obstacle;
    }

    private void WaitForFlush()
    {
        using (var session = store.For(new FasterFunctions()).NewSession<FasterFunctions>())
        {
            SpinWait.SpinUntil(() =>
            {
                session.Refresh();
                // Check explicitly that the log is flushed, because FASTER does not wait for that if the whole log was
                // already read-only.
                return Failure is not null
                    || (store.SystemState.Phase is Phase.REST
                        && checkpoints.EndsBy(FasterPages.FlushedAddressOf(store)));
            });
        }

        if (Failure is { } failure) ExceptionDispatchInfo.Throw(failure);
        pages.IsDeferralDisabled = false;
    }

    private IOException? Commit(CancellationTokenSource deadline)
    {
        checkpoints.Prepare();
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                files.DeleteBelow(checkpoints.Commit());
                return null;
            }
            catch (IOException) when (attempt < CommitAttempts && guard.MayCommitAgain())
            {
                if (RestoreLog(deadline) is { } obstacle) return obstacle;
            }
        }
    }

#pragma warning disable RS0030 // FASTER never runs in a simulation.
    /// <summary>
    /// A start does not replay the Raft log up to a committed checkpoint, so the checkpoint's log must exist first.
    /// </summary>
    private IOException? RestoreLog(CancellationTokenSource deadline)
    {
        // A restoration may take longer than a checkpoint is allowed to.
        deadline.CancelAfter(Timeout.InfiniteTimeSpan);
        var obstacle = guard.CheckBeforeCommit(checkpoints.ReportedBegin);
        deadline.CancelAfter(timeout);
        return obstacle;
    }

    private async Task RunAsync(Action<Exception?> completed)
    {
        IOException? obstacle = null;
        try
        {
            using var deadline = new CancellationTokenSource(timeout);
            var committing = Task.Factory.StartNew(() => FlushAndCommit(deadline), CancellationToken.None,
                TaskCreationOptions.LongRunning, TaskScheduler.Default);
            _committing = committing;
            // The apply thread must not run the rest, even if the checkpoint has already finished.
            obstacle = await committing.WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception e)
        {
            _failure = e is not OperationCanceledException ? e
                : new TimeoutException($"{files.Directory}: the checkpoint did not complete within {timeout}", e);
        }

        var failure = _failure ?? obstacle ?? guard.CheckAfterCheckpoint();
        _isRunning = false;
        completed(failure);
    }
#pragma warning restore RS0030
}
