namespace KvStore.StateMachine.Indexes;

/// <summary>The state of an index. Only a ready index serves queries.</summary>
internal enum IndexState { Building, Ready, Failed, Dropping }
