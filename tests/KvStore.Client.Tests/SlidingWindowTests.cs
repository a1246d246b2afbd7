using KvStore.Shared.Writes;

namespace KvStore.Client.Tests;

public sealed class SlidingWindowTests
{
    [Fact]
    public async Task A_full_window_has_room_when_its_oldest_write_ends()
    {
        var (window, oldest) = (new SlidingWindow((_, bytes) => bytes < 10), new TaskCompletionSource());
        window.Add(oldest.Task, 5);
        window.Add(new TaskCompletionSource().Task, 5);

        var room = window.WaitForRoomAsync();
        Assert.False(room.IsCompleted);
        oldest.SetResult();
        await room;
    }

    [Fact]
    public async Task The_earliest_failure_is_thrown_after_all_writes_have_ended()
    {
        var (window, last, written) = (new SlidingWindow((_, _) => true), new TaskCompletionSource(), 0);
        window.Add(Task.FromException(new IOException("first")), 1, () => written++);
        window.Add(Task.FromException(new IOException("second")), 1, () => written++);
        window.Add(last.Task, 1, () => written++);

        var room = window.WaitForRoomAsync().AsTask();
        Assert.False(room.IsCompleted);
        last.SetResult();
        Assert.Equal("first", (await Assert.ThrowsAsync<IOException>(() => room)).Message);
        Assert.Equal(1, written);
    }
}
