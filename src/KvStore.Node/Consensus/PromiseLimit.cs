using System.Globalization;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Consensus;

/// <summary>
/// Limits the <see cref="VoterPromise"/> of this node's replicas to what the node's next process will honour, whatever
/// its settings are. The file PROMISE stores the limit. It rises before the first promise is sent, and falls only after
/// the promises of the previous process have expired.
/// </summary>
internal sealed class PromiseLimit
{
    private const string FileName = "PROMISE", FirstLine = "kvstore-promise 1";

    /// <summary>The limit that a missing file stands for.</summary>
    private const uint BaselineMicroseconds = 500_000;

    /// <summary>The highest limit, which a corrupt file stands for.</summary>
    private const uint MicrosecondsMax = 10_000_000;

    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly ILogger _logger;
    private readonly uint _configured;
    private MonotonicTime? _lowerAt;

    public PromiseLimit(NodeOptions options, DataDirectory directory, IFileSystem fileSystem, MonotonicTime now,
        ILogger logger)
    {
        (_fileSystem, _directory, _logger) = (fileSystem, directory.Path, logger);
        _configured = (uint)Math.Min(options.ElectionTimeoutMin.TotalMicroseconds, MicrosecondsMax);
        var stored = Read();
        Earlier = TimeSpan.FromMicroseconds(directory.Groups().Count == 0 ? 0 : stored ?? MicrosecondsMax);
        if (_configured > stored && TryWrite()) stored = _configured;
        else if (stored is null || _configured < stored) _lowerAt = now + Earlier;
        Microseconds = Math.Min(_configured, stored ?? MicrosecondsMax);
    }

    /// <summary>The longest promise that a replica on disk may have sent before this start.</summary>
    public TimeSpan Earlier { get; }

    /// <summary>The longest promise that a replica may send.</summary>
    public uint Microseconds { get; }

    /// <summary>A timer of the background worker, which stores a lower limit once that is safe.</summary>
    public MonotonicTime? LowerWhenDue(MonotonicTime now)
    {
        if (!(now >= _lowerAt)) return _lowerAt;
        TryWrite();
        return _lowerAt = null;
    }

    /// <summary>Returns the stored limit, or null if the file is corrupt.</summary>
    private uint? Read()
    {
        if (DurableFile.Read(_fileSystem, $"{_directory}/{FileName}") is not { } content) return BaselineMicroseconds;
        try
        {
            return ChecksummedText.Decode(FirstLine, content) is [[var word]]
                && uint.TryParse(word, CultureInfo.InvariantCulture, out var stored) && stored <= MicrosecondsMax
                ? stored : throw new InvalidDataException("the duration is invalid");
        }
        catch (InvalidDataException corruption)
        {
            IdentityLogMessages.Ignored(_logger, FileName, corruption.Message);
            return null;
        }
    }

    /// <summary>Stores the configured limit. If the disk is full, the node continues with the stored one.</summary>
    private bool TryWrite()
    {
        try
        {
            DurableFile.Write(_fileSystem, _directory, FileName,
                ChecksummedText.Encode(FirstLine, [_configured.ToString(CultureInfo.InvariantCulture)]));
            return true;
        }
        catch (DiskFullException full)
        {
            IdentityLogMessages.NotStored(_logger, FileName, full.Message);
            return false;
        }
    }
}
