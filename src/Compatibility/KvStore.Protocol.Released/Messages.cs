namespace KvStore.Protocol.V1;

internal sealed class Compare;

internal sealed class KeyValue;

internal sealed class ScanResponse;
