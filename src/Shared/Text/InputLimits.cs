namespace KvStore.Shared.Text;

/// <summary>Size limits of the files and streams that users supply.</summary>
internal static class InputLimits
{
    /// <summary>A password or a backup key.</summary>
    public const int SecretBytesMax = 64 << 10;

    /// <summary>A node's configuration file or a kvctl profile.</summary>
    public const int SettingsBytesMax = 1 << 20;

    /// <summary>Certificates or a private key. The CA bundle of an operating system has about 250 KiB.</summary>
    public const int PemBytesMax = 4 << 20;

    /// <summary>A value on standard input. No keyspace accepts a larger one.</summary>
    public const int ValueBytesMax = 10 << 20;

    /// <summary>A transaction script, which needs up to four characters per byte of a 4 MiB request.</summary>
    public const int ScriptBytesMax = 20 << 20;

    /// <summary>One entry of an import. JSON needs up to six characters per byte.</summary>
    public const int ImportEntryBytesMax = 64 << 20;

    /// <summary>The cause to report for an input that exceeds <paramref name="bytesMax"/>.</summary>
    public static string Exceeded(int bytesMax) =>
        $"it is larger than the limit of {(bytesMax >= 1 << 20 ? $"{bytesMax >> 20} MiB" : $"{bytesMax >> 10} KiB")}";
}
