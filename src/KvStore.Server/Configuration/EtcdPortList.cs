using System.Globalization;
using System.Net;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>The setting EtcdPorts: further client ports, on each of which the etcd API serves one keyspace.</summary>
internal sealed class EtcdPortList
{
    public const string Expected =
        "expected KEYSPACE=PORT pairs separated by commas, such as blue=2379,green=2389, with each keyspace and each "
        + "port at most once";

    private readonly Dictionary<int, string> _keyspaces = [];

    public IEnumerable<int> Ports => _keyspaces.Keys;

    /// <summary>Returns null if the text is invalid.</summary>
    public static EtcdPortList? Parse(string text)
    {
        var list = new EtcdPortList();
        foreach (var pair in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            if (pair.Split('=', StringSplitOptions.TrimEntries) is not [var keyspace, var number]
                || KeyspaceRules.NameRefusal(keyspace) is not null
                || !int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var port)
                || port is < 1 or > IPEndPoint.MaxPort
                || list.PortOf(keyspace) is not null || !list._keyspaces.TryAdd(port, keyspace))
                return null;
        }
        return list;
    }

    public string? KeyspaceOn(int port) => _keyspaces.GetValueOrDefault(port);

    public int? PortOf(string keyspace) =>
        _keyspaces.Where(each => each.Value == keyspace).Select(each => (int?)each.Key).FirstOrDefault();
}
