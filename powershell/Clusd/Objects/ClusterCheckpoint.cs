namespace Microsoft.FailoverClusters.PowerShell;

public abstract class ClusterCheckpoint : ClusterRecord
{
    internal ClusterCheckpoint(Cluster cluster, ClusterResource resource, string text) : base(cluster) => (Resource, Text) = (resource, text);

    public ClusterResource Resource { get; }
    public virtual string Name => Text;

    /// The checkpoint as the cluster lists it.
    internal string Text { get; }

    public override string ToString() => Text;

    internal static List<ClusterCheckpoint> List(Connection at, ClusterResource resource)
    {
        var (cluster, lists) = (at.GetCluster(), at.Part(resource, "checkpoints"));
        return
        [
            .. lists.Field("Registry").Texts().Select(text => new ClusterRegistryCheckpoint(cluster, resource, text)),
            .. lists.Field("Crypto").Texts().Select(text => new ClusterCryptoCheckpoint(cluster, resource, text)),
        ];
    }

    internal static void WarnUnlessFile(Connection at, string text)
    {
        if (text.StartsWith('/')) return;
        at.Warn($"The checkpoint '{text}' is only listed: nodes have no Windows registry or key store. To replicate files, give an absolute path.");
    }
}

/// A file or directory, or a key of the Windows registry.
public sealed class ClusterRegistryCheckpoint : ClusterCheckpoint
{
    internal ClusterRegistryCheckpoint(Cluster cluster, ClusterResource resource, string text) : base(cluster, resource, text) { }
}

/// Its text is TYPE\PROVIDER\KEY.
public sealed class ClusterCryptoCheckpoint : ClusterCheckpoint
{
    internal ClusterCryptoCheckpoint(Cluster cluster, ClusterResource resource, string text) : base(cluster, resource, text) { }

    public string CryptoType => Field(0);
    public override string Name => Field(1);
    public string Key => Field(2);

    string Field(int index) => Text.Split('\\', 3).ElementAtOrDefault(index) ?? "";
}
