using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Audit;

/// <summary>
/// Writes down the gate's decisions before they take effect (docs/operating/audit-and-shares.md). Each kind has a file
/// of its own, so that nobody can push administration out of the log by calling often. Thread-safe.
/// </summary>
internal sealed class AuditLog : IDisposable
{
    /// <summary>Of a refused call: anybody can make one, with any number.</summary>
    private const int RefusedKeysMax = 16;

    private readonly List<AuditFile> _files = [];
    private readonly AuditFile _administration, _backups, _signIns, _refused, _data;
    private readonly NodeId _node;
    private readonly ILogger _logger;
    private volatile AuditedKeys _audited;
    private long _lost;

    private AuditLog(string directory, KvStoreServerOptions options, NodeId node, ILogger logger)
    {
        (_node, _logger, _audited) = (node, logger, new AuditedKeys(options.AuditPrefixes));
        IsAskedFor = options.AuditDirectory.Length > 0;
        (_administration, _backups, _signIns, _refused, _data) =
            (Add("administration"), Add("backups"), Add("sign-ins"), Add("refused"), Add("data"));

        AuditFile Add(string name)
        {
            _files.Add(new(Path.Combine(directory, $"{name}.jsonl"), (long)options.AuditFileMebibytesMax << 20));
            return _files[^1];
        }
    }

    /// <summary>Calls have to pass the gate for its sake, even where nobody is refused.</summary>
    public bool IsAskedFor { get; }

    public long LinesLost => Volatile.Read(ref _lost);

    /// <summary>Null for a node that has neither TLS nor a directory for it.</summary>
    /// <exception cref="NodeStartException">Its files cannot be written.</exception>
    public static AuditLog? Open(KvStoreServerOptions options, NodeId node, ILogger logger)
    {
        if (options is { Tls: TlsMode.Off, AuditDirectory: "" }) return null;
        var directory = options.AuditDirectory.Length > 0
            ? HomeDirectory.Expand(nameof(options.AuditDirectory), options.AuditDirectory)
            : Path.Combine(options.DataDirectory, "audit");
        var log = new AuditLog(directory, options, node, logger);
        try
        {
            FileSystems.ForThisPlatform().CreateDirectory(directory);
            foreach (var file in log._files) file.Prepare();
            return log;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            log.Dispose();
            throw new NodeStartException($"AuditDirectory {directory} cannot be written: {e.Message}", e);
        }
    }

    /// <summary>Takes over what may change while the node runs.</summary>
    public void Change(KvStoreServerOptions options) => _audited = new AuditedKeys(options.AuditPrefixes);

    /// <summary>Being told to come again, later or elsewhere, is no decision and leaves no line.</summary>
    public void Note(Caller caller, AccessRequest demand, NodeError? refusal)
    {
        if (refusal?.Code is NodeErrorCode.PermissionDenied or NodeErrorCode.Unauthenticated
            or NodeErrorCode.TokenExpired)
            Write(_refused, new AuditLine(caller, demand, [.. demand.Keys.Take(RefusedKeysMax)], refusal));
        // What was passed on stands in the log of the node that was called.
        else if (refusal is null && !caller.IsForwarded) NoteAllowed(caller, demand);
    }

    public void Dispose()
    {
        foreach (var file in _files) file.Dispose();
    }

    private void NoteAllowed(Caller caller, AccessRequest demand)
    {
        if (FileOf(demand) is { } file) Write(file, new AuditLine(caller, demand, demand.Keys, null));
        else if (_audited is { IsEmpty: false } audited && demand.Keys.FindAll(audited.Touches) is [_, ..] keys)
            Write(_data, new AuditLine(caller, demand, keys, null));
    }

    /// <summary>Of what is always written.</summary>
    private AuditFile? FileOf(AccessRequest demand) => demand switch
    {
        { Scope: Scope.Cluster or Scope.Users } => _administration,
        { Scope: Scope.Backups } => _backups,
        // What any user may do about a name: show its password, and change it.
        { Scope: Scope.User, Subject.Length: > 0 } => _signIns,
        _ => null,
    };

    /// <summary>The call goes on without its line: else a full disk would bar those who could make room.</summary>
    private void Write(AuditFile file, in AuditLine line)
    {
        try
        {
            file.Append(line.ToJson(TimeProvider.System.GetUtcNow(), _node.Value));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Interlocked.Increment(ref _lost);
            ServerLog.AuditLineLost(_logger, e.Message);
        }
    }
}
