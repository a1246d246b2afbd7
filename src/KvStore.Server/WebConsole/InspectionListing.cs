using KvStore.Protocol.Surveys;

namespace KvStore.Server.WebConsole;

internal sealed record SettingView(string Name, string Value);

internal sealed record LogLineView(DateTimeOffset Time, string Text);

/// <param name="Log">Newest first.</param>
internal sealed record InspectionView(SettingView[] Settings, LogLineView[] Log);

/// <summary>Lists the settings and the recent log of one node, without secrets and key names.</summary>
internal static class InspectionListing
{
    private const int LinesMax = 200;

    /// <param name="node">Null selects this node.</param>
    public static async Task<InspectionView> ReadAsync(ConsoleCalls calls, ulong? node)
    {
        var response = await calls.Diagnostics.InspectAsync(new(),
            node is { } id ? ConsoleCalls.Options.WithHeaders(ConsoleCalls.HeadersFor(id)) : ConsoleCalls.Options);
        return new InspectionView(
            [.. response.Settings.OrderBy(each => each.Key).Select(each => new SettingView(each.Key, each.Value))],
            [
                .. response.Log.Reverse().Take(LinesMax)
                    .Select(line => new LogLineView(UnixMicroseconds.ToTime(line.UnixTimeUs), line.Text)),
            ]);
    }
}
