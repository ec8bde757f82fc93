namespace Microsoft.FailoverClusters.PowerShell;

/// A read-only piece of a cluster's configuration, such as an affinity rule. It names its cluster,
/// so that a copy from a job can be piped too.
public abstract class ClusterRecord
{
    internal ClusterRecord(Cluster cluster) => Source = cluster;

    internal Cluster Source { get; }
    public string ClusterName => Source.Name;
    public string ClusterId => Source.Id;
}

/// An input of a cmdlet that may be a ClusterRecord, or a copy of one.
internal sealed class PipedRecord(object? input)
{
    readonly PSObject wrapper = PSObject.AsPSObject(input ?? "");

    public bool Is<T>() => wrapper.BaseObject is T || wrapper.TypeNames.Contains($"Deserialized.{typeof(T).FullName}");

    public string Text(string property) => $"{wrapper.Properties[property]?.Value}";

    /// Connects to the cluster of the record, under another name if one is given.
    public Connection Connect(Func<string?, Connection> connect, string? cluster)
    {
        Connection at = connect(cluster ?? (wrapper.BaseObject as ClusterRecord)?.Source.Connection.Name ?? Text("ClusterName"));
        return at.GetCluster().Id == Text("ClusterId")
            ? at
            : throw new ClusterCmdletException($"The input '{input}' belongs to another cluster. Get it again.", ErrorCategory.ObjectNotFound);
    }
}
