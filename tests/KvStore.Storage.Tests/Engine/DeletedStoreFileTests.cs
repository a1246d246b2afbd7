using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Tests.Engine.Mending;
using static KvStore.Storage.Tests.Engine.GroupStoreTests;
using static KvStore.Storage.Tests.Engine.Mending.MendedStore;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Tests the restoration of files that are deleted under an open store.</summary>
public sealed class DeletedStoreFileTests
{
    private const string Vanishing = "files that vanish while they are open";

    [LinuxFact(Vanishing)]
    public void A_store_that_closes_restores_each_file_that_a_start_needs()
    {
        using var log = new MendedStore(seed: 1);
        log.FillTo(FileBytes + PageBytes);
        log.Compress();
        log.FillTo(4 * FileBytes + PageBytes / 2);

        // After a restart, no read has opened the older files.
        log.Restart();
        string[] names = ["hlog.log.0.z", "hlog.log.1", "hlog.log.4", "MANIFEST", "state-*", "info.dat.0"];
        foreach (var name in names)
        {
            File.Delete(Directory.GetFiles(log.Directory, name, SearchOption.AllDirectories).Single());
            log.Restart();
        }

        log.AssertLost();
    }

    [LinuxFact(Vanishing)]
    public void Writes_continue_in_a_deleted_encrypted_store_and_its_next_checkpoint_restores_it()
    {
        using var log = new MendedStore(seed: 1, isEncrypted: true);
        log.FillTo(FileBytes + PageBytes / 2);
        log.Compress();

        Directory.Delete(log.Directory, recursive: true);
        log.FillTo(2 * FileBytes + PageBytes / 2);

        log.AssertLost();
        log.FillTo(3 * FileBytes);
        log.Restart();
        log.AssertLost();
    }

    [LinuxFact(Vanishing)]
    public void A_deleted_group_is_restored_with_the_name_of_its_store()
    {
        using var twins = new StoreTwins("faster");
        twins.Open().Dispose();
        using (var install = GroupStore.BeginInstall(twins.FileSystem, twins.Directory, twins.Factory, twins.Log))
        {
            Put(install.Store.CreateRange(new RangeIncarnation(1)), "k", "v", 1);
            install.Commit("state"u8.ToArray());
            Directory.Delete(twins.Directory, recursive: true);
            install.Store.Dispose();
        }

        using var store = twins.Open();
        Assert.Equal("v", Get(store.Ranges.Single(), "k"));
    }

    [LinuxFact(Vanishing)]
    public void Checkpoints_fail_until_the_disk_has_room_for_a_deleted_file()
    {
        using var log = new MendedStore(seed: 1);
        log.FillTo(FileBytes + PageBytes / 2);
        File.Delete(log.PathOf(0));
        var committed = FasterManifest.Read(log.Files, log.Directory);

        log.Files.FreeBytes = FileBytes / 2;
        Assert.IsType<DiskFullException>(log.TryCheckpoint());
        Assert.Equal(committed, FasterManifest.Read(log.Files, log.Directory));

        log.Files.FreeBytes = null;
        log.FillTo(2 * FileBytes);
        log.Restart();
        log.AssertLost();
    }

    [LinuxFact(Vanishing)]
    public void A_checkpoint_survives_the_deletion_of_its_store_at_each_step()
    {
        for (var (step, isReached) = (1, true); isReached; step++)
        {
            using var log = new MendedStore(seed: 1);
            log.FillTo(PageBytes / 2);
            var remaining = step;
            log.Files.BeforeChange = () =>
            {
                if (Interlocked.Decrement(ref remaining) == 0) Directory.Delete(log.Directory, recursive: true);
            };

            log.Checkpoint();
            log.Files.BeforeChange = null;
            isReached = remaining <= 0;

            log.Restart();
            Assert.Equal("state"u8.ToArray(), ChecksummedFile.Read(log.Files, log.Directory,
                FasterManifest.Read(log.Files, log.Directory)!.StateFile));
            log.AssertLost();
        }
    }

    [LinuxFact(Vanishing)]
    public void A_checkpoint_waits_for_a_directory_that_is_missing_for_a_moment_at_any_step()
    {
        for (var (step, isReached) = (1, true); isReached; step++)
        {
            var isGone = () => false;
            using var log = new MendedStore(seed: 1,
                options: Options with { FileCheckInterval = TimeSpan.FromHours(1), IsDirectoryGone = () => isGone() });
            log.FillTo(PageBytes / 2);
            var (remaining, away) = (step, $"{log.Directory}.away");
            log.Files.BeforeChange = () =>
            {
                if (Interlocked.Decrement(ref remaining) == 0) Directory.Move(log.Directory, away);
            };
            // The directory returns as soon as the store has noticed its absence.
            isGone = () =>
            {
                if (!Directory.Exists(away)) return false;
                Directory.Move(away, log.Directory);
                return true;
            };

            log.Checkpoint();
            log.Files.BeforeChange = null;
            isReached = remaining <= 0;

            log.Restart();
            log.AssertLost();
        }
    }

    [Fact]
    public void The_files_that_stay_open_as_a_precaution_are_limited()
    {
        using var log = new MendedStore(seed: 1, options: Options with { KeptOpenFilesMax = 2 });
        log.FillTo(5 * FileBytes + PageBytes / 2);

        // A start also reads the last two files. The second start gets the budget that the first one has returned.
        log.Restart();
        log.Restart();

        var open = Enumerable.Range(0, 4)
            .Where(number => log.Files.OpenLogFiles.Values.Contains(log.PathOf(number * FileBytes)));
        Assert.Equal([0, 1], open);
    }

    [LinuxFact(Vanishing)]
    public async Task An_idle_store_restores_its_files_unless_the_node_was_wiped()
    {
        using var twins = new StoreTwins("faster");
        var (identity, manifest) = ($"{twins.Directory}/IDENTITY", $"{twins.Directory}/store-1/MANIFEST");
        var factory = new FasterRecordStoreFactory(twins.FileSystem,
            Options with
            {
                FileCheckInterval = TimeSpan.FromMilliseconds(5), IsDirectoryGone = () => !File.Exists(identity),
            });
        using (var store = GroupStore.Open(twins.FileSystem, twins.Directory, factory, twins.Log))
        {
            Checkpoint(store, "state");
            await File.WriteAllTextAsync(identity, "");
            var restored = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            twins.BeforeDirectorySync = () => restored.TrySetResult();

            File.Delete(manifest);
            await restored.Task.WaitAsync(TimeSpan.FromMinutes(2));
            Assert.True(File.Exists(manifest));

            // The checkpoint waits for the running check, so later checks see the deletions in their order.
            File.Delete(identity);
            Checkpoint(store, "state");
            File.Delete(manifest);
        }

        Assert.False(File.Exists(manifest));
    }
}
