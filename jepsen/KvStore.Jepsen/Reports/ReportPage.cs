using System.Text;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports;

/// <summary>Writes a report as one HTML page.</summary>
internal static class ReportPage
{
    public static void Write(string path, RunReport report)
    {
        using var page = new StreamWriter(path, append: false, new UTF8Encoding(false));
        Timeline.Write(report.Judgement.Drawn, page);
    }
}
