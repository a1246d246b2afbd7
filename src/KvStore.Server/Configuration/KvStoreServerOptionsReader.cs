using System.Net;
using KvStore.Node;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>Reads and validates the settings of a node.</summary>
public static class KvStoreServerOptionsReader
{
    /// <summary>
    /// Reads settings from the JSON file (named by <c>--config</c> or <c>KVSTORE_CONFIG</c>), the environment and the
    /// command line, in that order. A later source overrides an earlier one.
    /// </summary>
    /// <exception cref="ConfigurationException">
    /// A setting is unknown or invalid, or the file cannot be read.
    /// </exception>
    public static KvStoreServerOptions Read(IReadOnlyList<string> arguments, System.Collections.IDictionary environment)
    {
        var source = new SettingSource();
        if (SettingSource.ConfigFile(arguments, environment) is { } file) source.AddJsonFile(file);
        source.AddEnvironment(environment);
        source.AddCommandLine(arguments);
        var options = Read(source);
        return source.Find(nameof(options.ConsoleEnabled)) is null ? options with { ConsoleEnabled = true } : options;
    }

    /// <summary>Builds validated options from raw settings. Omitted settings have their defaults.</summary>
    /// <exception cref="ConfigurationException">A setting is unknown or invalid.</exception>
    public static KvStoreServerOptions Read(SettingSource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        var reader = new SettingReader(source);
        var options = new KvStoreServerOptions { Founders = ReadFounders(reader), Warnings = source.Warnings };
        Fill(options, SettingDefinition.OfNode, reader);
        reader.RefuseUnknown();
        if (!reader.Has(nameof(options.NodeId))) options = options with { NodeId = 0 };
        if (options.Join.Length > 0)
        {
            if (!IsInitialMember(options)) options = options with { Founders = [] };
            if (AddressText.UrlsOf(options.Join, options.Tls) is null)
                throw reader.Bad(nameof(options.Join), "expected http://host:port, such as http://10.0.0.1:7101");
        }
        options = WithAddresses(options, reader);
        Validate(options, reader);
        ValidateAuditAndShares(options, reader);
        ValidateRegions(options, reader);
        ValidateEncryption(options, reader);
        return options;
    }

    /// <summary>
    /// Whether this node is listed in <c>Founders</c>. Such a node keeps that list even if <c>Join</c> is set, because
    /// if its replica of the meta group is corrupt, only the list proves that the data directory belongs to this
    /// cluster.
    /// </summary>
    private static bool IsInitialMember(KvStoreServerOptions options) =>
        options.Founders.Any(founder => (founder.NodeId, founder.ClientAddress, founder.PeerAddress)
            == (options.NodeId, options.ClientAddress, options.PeerAddress));

    /// <summary>
    /// Fills in omitted addresses. A node takes its advertised addresses from its entry in <c>Founders</c>, so that all
    /// nodes can share one file. If the node's own address setting is valid only for listening (such as 0.0.0.0 in the
    /// container image), that setting is used as the listen address instead. A node that is not in <c>Founders</c> and
    /// sets only a client listen address advertises that address.
    /// </summary>
    private static KvStoreServerOptions WithAddresses(KvStoreServerOptions options, SettingReader reader)
    {
        if (options.Founders.FirstOrDefault(founder => founder.NodeId == options.NodeId) is not { } self)
            return options.ClientListenAddress.Length > 0 && !reader.Has(nameof(options.ClientAddress))
                ? options with { ClientAddress = options.ClientListenAddress } : options;
        var (client, clientListen) =
            Placed(nameof(options.ClientAddress), options.ClientAddress, options.ClientListenAddress,
                self.ClientAddress);
        var (peer, peerListen) =
            Placed(nameof(options.PeerAddress), options.PeerAddress, options.PeerListenAddress, self.PeerAddress);
        return options with
        {
            ClientAddress = client, ClientListenAddress = clientListen, PeerAddress = peer,
            PeerListenAddress = peerListen,
        };

        (string Address, string Listen) Placed(string setting, string address, string listen, string founders)
        {
            if (!reader.Has(setting)) return (founders, listen);
            return AddressText.CanBeDialled(address) || !AddressText.CanBeDialled(founders)
                ? (address, listen) : (founders, listen.Length > 0 ? listen : address);
        }
    }

    private static List<FounderOptions> ReadFounders(SettingReader reader)
    {
        var founders = new List<FounderOptions>();
        for (var i = 0; i < reader.ListLength(nameof(KvStoreServerOptions.Founders)); i++)
        {
            var definitions = SettingDefinition.OfFounder($"{i}");
            if (definitions.FirstOrDefault(
                each => !each.Key.EndsWith(nameof(FounderOptions.Zone), StringComparison.Ordinal)
                    && !each.Key.EndsWith(nameof(FounderOptions.Region), StringComparison.Ordinal)
                    && !reader.Has(each.Key)) is { } missing)
                throw reader.Bad(missing.Key, "is missing");
            var founder = new FounderOptions();
            Fill(founder, definitions, reader);
            founders.Add(founder);
        }

        return founders;
    }

    private static void Fill(object options, IEnumerable<SettingDefinition> definitions, SettingReader reader)
    {
        foreach (var definition in definitions)
            if (reader.Read(definition) is { } value) definition.Set(options, value);
    }

    private static void ValidateRegions(KvStoreServerOptions options, SettingReader reader)
    {
        var regions = options.Founders.Select((founder, i) => ($"Founders:{i}:Region", founder.Region));
        foreach (var (key, region) in regions.Append((nameof(options.Region), options.Region)))
            if (region.Length > 0 && !RegionNames.IsValid(region))
                throw reader.Bad(key, $"expected {RegionNames.Allowed}");
        if (options.TestRoundTripMilliseconds > 0 && !(options.Region.Length > 0
            && CanRelay(options.ClientAddress, options.ClientEndPoint)
            && CanRelay(options.PeerAddress, options.PeerEndPoint)))
            throw reader.Bad(nameof(options.TestRoundTripMilliseconds),
                "requires a Region, and advertised loopback addresses that differ from ClientListenAddress and "
                + "PeerListenAddress; use kvctl local up --round-trip");

        static bool CanRelay(string advertised, IPEndPoint listen) =>
            IPEndPoint.TryParse(advertised, out var from) && IPAddress.IsLoopback(from.Address) && !from.Equals(listen);
    }

    private static void ValidateEncryption(KvStoreServerOptions options, SettingReader reader)
    {
        if (options is { EncryptionKeyFile.Length: > 0, EncryptionKeyCommand.Length: > 0 })
            throw reader.Bad(nameof(options.EncryptionKeyFile), "cannot be combined with EncryptionKeyCommand");
        if (options is { EncryptionPreviousKeyFile.Length: > 0, EncryptionPreviousKeyCommand.Length: > 0 })
            throw reader.Bad(nameof(options.EncryptionPreviousKeyFile),
                "cannot be combined with EncryptionPreviousKeyCommand");
    }

    private static void ValidateAuditAndShares(KvStoreServerOptions options, SettingReader reader)
    {
        if (UserRateLimit.ParseList(options.SharesOfUsers) is null)
            throw reader.Bad(nameof(options.SharesOfUsers), UserRateLimit.Expected);
        if (options.Tls == TlsMode.Required) return;
        if (options is { AuditPrefixes.Length: > 0, AuditDirectory: "" })
            throw reader.Bad(nameof(options.AuditPrefixes), "requires AuditDirectory to be set, or Tls = required");
        var share = options switch
        {
            { ShareOperationsPerSecond: > 0 } => nameof(options.ShareOperationsPerSecond),
            { ShareBytesPerSecond: > 0 } => nameof(options.ShareBytesPerSecond),
            { SharesOfUsers.Length: > 0 } => nameof(options.SharesOfUsers),
            _ => null,
        };
        if (share is not null) throw reader.Bad(share,
            "requires Tls = required, because rate limits apply to authenticated users");
    }

    private static void Validate(KvStoreServerOptions options, SettingReader reader)
    {
        if (options.MemoryMebibytesMax is > 0 and < MemoryPlan.LimitMebibytesMin)
            throw reader.Bad(nameof(options.MemoryMebibytesMax),
                $"expected at least {MemoryPlan.LimitMebibytesMin}MiB, or 0 for the container's or machine's memory");
        if (options.ElectionTimeoutMinMilliseconds < 2 * options.HeartbeatMilliseconds)
            throw reader.Bad(nameof(options.ElectionTimeoutMinMilliseconds),
                $"expected at least twice HeartbeatMilliseconds ({options.HeartbeatMilliseconds})");
        if (options.ElectionTimeoutMaxMilliseconds <= options.ElectionTimeoutMinMilliseconds)
            throw reader.Bad(nameof(options.ElectionTimeoutMaxMilliseconds),
                $"expected more than ElectionTimeoutMinMilliseconds ({options.ElectionTimeoutMinMilliseconds})");
        if (options.Founders.Count > 0)
        {
            if (options.Founders.GroupBy(f => f.NodeId).FirstOrDefault(g => g.Count() > 1) is { } twice)
                throw reader.Bad("Founders", $"node {twice.Key} is listed twice");
            if (options.Founders.FirstOrDefault(f => f.NodeId == options.NodeId) is not { } self)
                throw reader.Bad("Founders", $"expected this node ({options.NodeId}) in the list of initial members; "
                    + (options.NodeId == 0 ? "NodeId is not set" : "check NodeId, or use Join to add a node"));
            if (self.ClientAddress != options.ClientAddress)
                throw reader.Bad(nameof(options.ClientAddress),
                    $"differs from this node's address in Founders ({self.ClientAddress})");
            if (self.PeerAddress != options.PeerAddress)
                throw reader.Bad(nameof(options.PeerAddress),
                    $"differs from this node's address in Founders ({self.PeerAddress})");
        }

        if (options.Tls != TlsMode.Off)
            foreach (var (key, file) in new[] { (nameof(options.TlsAuthorityFile), options.TlsAuthorityFile),
                (nameof(options.TlsCertificateFile), options.TlsCertificateFile) })
                if (file.Length == 0) throw reader.Bad(key, "is required when TLS is enabled");
        if (options.OtlpEndpoint.Length > 0 && !(Uri.TryCreate(options.OtlpEndpoint, UriKind.Absolute, out var receiver)
            && receiver.Scheme is "http" or "https"))
            throw reader.Bad(nameof(options.OtlpEndpoint), "expected http://host:port or https://host:port");
        // The message omits the value, which usually contains a secret.
        if (options.OtlpHeaders.Length > 0 && Uri.UnescapeDataString(options.OtlpHeaders).Split(',')
            .Any(header => header.Trim().IndexOf('=', StringComparison.Ordinal) <= 0))
            throw new ConfigurationException("configuration", nameof(options.OtlpHeaders), null,
                "expected NAME=VALUE pairs separated by commas");
        if (options.LogFormat is not (KvStoreServerOptions.TextLog or KvStoreServerOptions.JsonLog))
            throw reader.Bad(nameof(options.LogFormat),
                $"expected {KvStoreServerOptions.TextLog} or {KvStoreServerOptions.JsonLog}");
        if (EtcdPortList.Parse(options.EtcdPorts) is not { } etcdPorts)
            throw reader.Bad(nameof(options.EtcdPorts), EtcdPortList.Expected);
        foreach (var used in (IPEndPoint[])[options.ClientEndPoint, options.PeerEndPoint, options.HttpEndPoint])
            if (etcdPorts.KeyspaceOn(used.Port) is not null)
                throw reader.Bad(nameof(options.EtcdPorts), $"the node uses port {used.Port} for another purpose");
        if (LogLevels.Parse(options.LogLevels, out var expected) is null)
            throw reader.Bad(nameof(options.LogLevels), expected);
        if (options.Insecure || options.Tls == TlsMode.Required) return;
        foreach (var (key, endPoint) in new[] { (options.ClientListenSetting, options.ClientEndPoint),
            (options.PeerListenSetting, options.PeerEndPoint), (nameof(options.HttpAddress), options.HttpEndPoint) })
            if (!IPAddress.IsLoopback(endPoint.Address))
                throw reader.Bad(key,
                    "without mandatory TLS, a node binds only loopback addresses; set Tls = required, or set Insecure "
                    + "= true to accept plain-text connections from the network (for the container image, see the "
                    + "upgrade steps of 0.10.0)");
    }
}
