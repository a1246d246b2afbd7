using System.CommandLine;
using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Cli;

/// <summary>The options of the commands that acquire a lock.</summary>
internal sealed class LockAcquireOptions
{
    private readonly Option<string> _timeToLive = new("--ttl")
    {
        Description = "The time to live (TTL): how long the lock stays held after its last renewal; at least 1s",
        HelpName = "TIME",
        DefaultValueFactory = _ => "10s",
    };
    private readonly Option<string?> _wait = new("--wait")
    {
        Description = "Give up after this time, with exit code 6. Default: wait indefinitely", HelpName = "TIME",
    };
    private readonly Option<string?> _value = new BytesOption<string?>("--value")
    {
        Description = "A description of the lock holder, which kvctl lock describe shows", HelpName = "TEXT",
    };

    public static LockAcquireOptions On(Command command)
    {
        var options = new LockAcquireOptions();
        command.Add(options._timeToLive);
        command.Add(options._wait);
        command.Add(options._value);
        return options;
    }

    /// <exception cref="CommandException">A duration is invalid.</exception>
    public KvLockOptions Read(ParseResult parsed)
    {
        var timeToLive = Durations.Parse(parsed.GetValue(_timeToLive)!, "--ttl", KvLeases.TimeToLiveMax);
        if (timeToLive < KvLeases.TimeToLiveMin)
            throw new CommandException(ExitCode.Usage,
                $"--ttl: {parsed.GetValue(_timeToLive)} is too short; the minimum is 1s");
        return new KvLockOptions
        {
            TimeToLive = timeToLive,
            Wait = parsed.GetValue(_wait) is { } wait ? Durations.Parse(wait, "--wait", KvLeases.TimeToLiveMax) : null,
            Value = ByteText.Bytes(parsed.GetValue(_value) ?? ""),
        };
    }
}
