using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Methods;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Audit;

/// <summary>
/// Records authorization decisions before they take effect (docs/operating/audit-and-rate-limits.md). Each category has
/// its own file, so that a flood of other calls cannot rotate administrative records out of the log. Thread-safe.
/// </summary>
internal sealed class AuditLog : IDisposable
{
    /// <summary>
    /// The maximum number of keys logged for a refused call, since anybody can send a call with any number of keys.
    /// </summary>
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
        IsExplicitlyEnabled = options.AuditDirectory.Length > 0;
        (_administration, _backups, _signIns, _refused, _data) =
            (Add("administration"), Add("backups"), Add("sign-ins"), Add("refused"), Add("data"));

        AuditFile Add(string name)
        {
            _files.Add(new(Path.Combine(directory, $"{name}.jsonl"), (long)options.AuditFileMebibytesMax << 20));
            return _files[^1];
        }
    }

    /// <summary>
    /// Whether auditing was configured explicitly. If so, calls are audited even while access control is disabled.
    /// </summary>
    public bool IsExplicitlyEnabled { get; }

    public long LinesLost => Volatile.Read(ref _lost);

    /// <summary>Opens the audit log. Returns null if TLS is off and no audit directory is set.</summary>
    /// <exception cref="NodeStartException">The audit files cannot be written.</exception>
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

    /// <summary>Applies the settings that can change while the node runs.</summary>
    public void Change(KvStoreServerOptions options) => _audited = new AuditedKeys(options.AuditPrefixes);

    /// <summary>
    /// Records a decision. An error that only asks the caller to retry later or on another node is not recorded.
    /// </summary>
    public void Note(Caller caller, AccessRequest access, NodeError? refusal)
    {
        if (refusal?.Code is NodeErrorCode.PermissionDenied or NodeErrorCode.Unauthenticated
            or NodeErrorCode.TokenExpired)
            Write(_refused, new AuditLine(caller, access, [.. access.Keys.Take(RefusedKeysMax)], refusal));
        // A forwarded call was already logged by the node that first received it.
        else if (refusal is null && !caller.IsForwarded) NoteAllowed(caller, access);
    }

    public void Dispose()
    {
        foreach (var file in _files) file.Dispose();
    }

    private void NoteAllowed(Caller caller, AccessRequest access)
    {
        if (FileOf(access) is { } file) Write(file, new AuditLine(caller, access, access.Keys, null));
        else if (_audited is { IsEmpty: false } audited && access.Keys.FindAll(audited.Touches) is [_, ..] keys)
            Write(_data, new AuditLine(caller, access, keys, null));
    }

    /// <summary>Returns the file for a request that is always audited, or null for other requests.</summary>
    private AuditFile? FileOf(AccessRequest access) => access switch
    {
        { Scope: Scope.Cluster } when MethodTable.Find(access.Method) is { Access.IsAuditedWithBackups: true } =>
            _backups,
        { Scope: Scope.Cluster or Scope.Users } => _administration,
        { Scope: Scope.Backups } => _backups,
        // These are the calls on a user's own account: signing in and changing the password.
        { Scope: Scope.User, Subject.Length: > 0 } => _signIns,
        _ => null,
    };

    /// <summary>
    /// Appends an audit line. If the write fails, the call proceeds unaudited, because a full disk would otherwise lock
    /// out the administrators who could free space.
    /// </summary>
    private void Write(AuditFile file, in AuditLine line)
    {
        try
        {
            file.Append(line.ToJson(Ambient.Time.GetUtcNow(), _node.Value));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Interlocked.Increment(ref _lost);
            ServerLogMessages.AuditLineLost(_logger, e.Message);
        }
    }
}
