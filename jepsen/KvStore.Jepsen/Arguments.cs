using System.Globalization;

namespace KvStore.Jepsen;

/// <summary>Parses the "--name value" pairs of a command, and rejects unknown or malformed options.</summary>
internal sealed class Arguments
{
    /// <summary>The options that take no value.</summary>
    private static readonly string[] Switches = ["secure"];
    private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);

    /// <exception cref="UsageException">An option is malformed, unknown or repeated.</exception>
    public Arguments(IReadOnlyList<string> arguments, params string[] known)
    {
        for (var i = 0; i < arguments.Count; i++)
        {
            var name = arguments[i].StartsWith("--", StringComparison.Ordinal)
                ? arguments[i][2..] : throw new UsageException($"'{arguments[i]}': expected --option value");
            if (!known.Contains(name))
                throw new UsageException(
                    $"--{name}: unknown option; expected one of {string.Join(", ", known.Select(k => "--" + k))}");
            var value = Switches.Contains(name) ? ""
                : arguments.ElementAtOrDefault(++i) ?? throw new UsageException($"--{name}: expected a value after it");
            if (!_values.TryAdd(name, value)) throw new UsageException($"--{name}: given twice");
        }
    }

    public string? Text(string name) => _values.GetValueOrDefault(name);

    public int Integer(string name, int fallback, int min, int max)
    {
        if (Text(name) is not { } text) return fallback;
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var value) && value >= min
            && value <= max
            ? value
            : throw new UsageException($"--{name} {text}: expected a whole number from {min} to {max}");
    }

    public int OneOf(string name, int fallback, params int[] allowed)
    {
        if (Text(name) is not { } text) return fallback;
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var value)
            && allowed.Contains(value)
            ? value
            : throw new UsageException($"--{name} {text}: expected {string.Join(" or ", allowed)}");
    }

    /// <summary>Parses a duration such as 500ms, 60s, 5m or 2h. A number without a unit means seconds.</summary>
    public TimeSpan Duration(string name, TimeSpan fallback, TimeSpan min, TimeSpan max)
    {
        if (Text(name) is not { } text) return fallback;
        (string Unit, double Seconds)[] units = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600)];
        var (unit, seconds) = units.FirstOrDefault(u => text.EndsWith(u.Unit, StringComparison.Ordinal), ("", 1));
        return double.TryParse(text.AsSpan(0, text.Length - unit.Length), NumberStyles.AllowDecimalPoint,
            CultureInfo.InvariantCulture, out var value) && value * seconds >= min.TotalSeconds
            && value * seconds <= max.TotalSeconds
            ? TimeSpan.FromSeconds(value * seconds)
            : throw new UsageException(
                $"--{name} {text}: expected a time such as 500ms, 60s, 5m or 2h, from {min.TotalSeconds:0.###} s to "
                + (max.TotalHours >= 1 ? $"{max.TotalHours:0.#} h" : $"{max.TotalSeconds:0.###} s"));
    }

    /// <summary>Returns the path of the server program that the nodes run.</summary>
    public string Server() => Program("server", "KvStore.Server, a program or a dll,", "KVSTORE_SERVER");

    /// <summary>The server of an earlier release with which the cluster starts, or null.</summary>
    public string? EarlierServer() => Text("upgrade-from") is { } path ? Existing("upgrade-from", path) : null;

    /// <summary>Returns the path of kvctl, which creates the certificates.</summary>
    public string Kvctl() => Program("kvctl", "kvctl", "KVSTORE_KVCTL");

    private string Program(string name, string what, string variable)
    {
        var path = Text(name)
            ?? (Environment.GetEnvironmentVariable(variable) is { Length: > 0 } given ? given : null)
                ?? throw new UsageException($"--{name}: the path of {what} is missing (or set {variable})");
        return Existing(name, path);
    }

    private static string Existing(string name, string path) => File.Exists(path)
        ? Path.GetFullPath(path) : throw new UsageException($"--{name} {path}: there is no such file");
}

/// <summary>Invalid user input. The program prints the message and exits with code 2.</summary>
internal sealed class UsageException(string message) : Exception(message);
