namespace KvStore.Cli;

/// <summary>Prints a notice when a command takes more than a second, unless it reports its own progress.</summary>
internal static class SlowCommandNotice
{
    private static readonly TimeSpan NoticeAfter = TimeSpan.FromSeconds(1);

    public static async Task<T> WithNoticeAsync<T>(Task<T> work, CliConsole console)
    {
        if (await Task.WhenAny(work, Ambient.Delay(NoticeAfter)) != work && !console.ReportsProgress)
            console.Error.WriteLine("kvctl: still working …");
        return await work;
    }
}
