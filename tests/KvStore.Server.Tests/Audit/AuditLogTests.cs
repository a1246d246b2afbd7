using System.Text;
using System.Text.Json.Nodes;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Tests.Audit;

public sealed class AuditLogTests : IDisposable
{
    private static readonly Caller App = new(CallerKind.Certificate, "app", "127.0.0.1");
    private static readonly NodeError Denied = new(NodeErrorCode.PermissionDenied, "no");
    private readonly string _directory = Directory.CreateTempSubdirectory("kvstore-audit-").FullName;
    private readonly LineLog _log = new();

    [Theory]
    [InlineData("pay/", "pay/1", null, true)]
    [InlineData("pay/", "pay", null, false)]
    [InlineData("pay/", "a", "", true)]
    [InlineData("pay/", "a", "pay/", false)]
    [InlineData("pay/", "a", "pay/0", true)]
    [InlineData("pay/", "pay0", "", false)]
    [InlineData("x, a%2Cb+", "a,b+c", null, true)]
    [InlineData("*", "a", null, true)]
    [InlineData("", "", "", false)]
    public void What_could_touch_a_prefix_is_audited(string prefixes, string key, string? end, bool isAudited)
    {
        var access = Get(Encoding.UTF8.GetBytes(key));
        if (end is not null) access = access with { End = Encoding.UTF8.GetBytes(end) };
        Assert.Equal(isAudited, new AuditedKeys(prefixes).Touches(access));
    }

    [Fact]
    public void Any_key_makes_one_whole_line_also_after_a_torn_one()
    {
        File.WriteAllText(PathOf("data"), "{\"time");
        using var audit = Open(_directory);
        var access =
            new AccessRequest("get", Scope.Keys) { Keys = { Get([.. "\"\n"u8]), Get([255]), Get(new byte[9000]) } };
        audit.Note(App, access, null);
        audit.Note(App with { IsForwarded = true }, access, null);
        audit.Note(App, access, new NodeError(NodeErrorCode.Unavailable, "later"));
        var keys = JsonNode.Parse(Assert.Single(File.ReadLines(PathOf("data")).Skip(1)))!["keys"]!;
        Assert.Equal(("\"\n", "/w==", 9000),
            ((string)keys[0]!["key"]!, (string)keys[1]!["key_base64"]!, (int)keys[2]!["key_bytes"]!));
        Assert.Empty(File.ReadLines(PathOf("refused")));
    }

    [Fact]
    public void Refusals_take_limited_room_and_push_no_administration_out()
    {
        using var audit = Open(_directory);
        audit.Note(App, new AccessRequest("drain", Scope.Cluster), null);
        Flood(audit);
        Assert.InRange(Directory.GetFiles(_directory).Sum(file => new FileInfo(file).Length), 1 << 20, 2 << 20);
        Assert.Single(File.ReadLines(PathOf("administration")));
        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(PathOf("refused")));
    }

    [Fact]
    public void Lost_lines_are_told_and_the_log_goes_on_when_it_can()
    {
        using var audit = Open(_directory);
        var obstacle = Directory.CreateDirectory(PathOf("refused") + ".1");
        Flood(audit);
        Assert.StartsWith(
            "An audit log record could not be written and is lost: ", _log.Lines[0], StringComparison.Ordinal);
        var told = _log.Lines.Count;
        obstacle.Delete();
        Flood(audit);
        Assert.Equal(told, audit.LinesLost);
    }

    [Fact]
    public void A_node_does_not_start_without_its_log()
    {
        File.WriteAllText(PathOf("file"), "");
        Assert.StartsWith($"AuditDirectory {PathOf("file")} cannot be written: ",
            Assert.Throws<NodeStartException>(() => Open(PathOf("file"))).Message, StringComparison.Ordinal);
    }

    public void Dispose()
    {
        _log.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private static KeyAccess Get(byte[] key) => new("get", KeyPermissions.Read, "default", key);

    /// <summary>Writes enough records to fill more than three files.</summary>
    private static void Flood(AuditLog audit)
    {
        var access = new AccessRequest("drain", Scope.Cluster) { Subject = new string('x', 4000) };
        for (var i = 0; i < 900; i++) audit.Note(App, access, Denied);
    }

    private string PathOf(string kind) => Path.Combine(_directory, $"{kind}.jsonl");

    private AuditLog Open(string directory) => AuditLog.Open(
        new KvStoreServerOptions { AuditDirectory = directory, AuditPrefixes = "*", AuditFileMebibytesMax = 1 },
        new NodeId(1), _log)!;
}
