namespace Microsoft.FailoverClusters.PowerShell;

/// The cmdlets for networks have always accepted an empty -Cluster.
public abstract class NetworkCommand<T> : GetCommand<T> where T : ClusterObject
{
    [Parameter(HelpMessage = ClusterHelp)]
    public override string? Cluster { get; set; }
}

[Cmdlet(VerbsCommon.Get, "ClusterNetwork"), OutputType(typeof(ClusterNetwork))]
[Help("Gets the networks of a cluster.", "(Get-ClusterNetwork 'Cluster Network 2').Role = 'Cluster'",
    Description = "A network is a subnet that the nodes have found. Assign to Name, Role or Metric to change it.")]
public sealed class GetClusterNetworkCommand : NetworkCommand<ClusterNetwork>;

[Cmdlet(VerbsCommon.Get, "ClusterNetworkInterface"), OutputType(typeof(ClusterNetworkInterface))]
[Help("Gets the interfaces that connect the nodes to the networks: all, or those of a piped node or network.",
    "Get-ClusterNetworkInterface -Node NODE1 | Format-Table Name, Address, State")]
public sealed class GetClusterNetworkInterfaceCommand : NetworkCommand<ClusterNetworkInterface>
{
    [Parameter(HelpMessage = "Returns only the interfaces of these nodes."), ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? Node { get; set; }

    [Parameter(HelpMessage = "Returns only the interfaces on these networks."), ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? Network { get; set; }

    private protected override IEnumerable<ClusterNetworkInterface>? Related(Connection at, ClusterObject parent) => parent switch
    {
        ClusterNode => at.List<ClusterNetworkInterface>().Where(one => parent.Equals(one.NodeName)),
        ClusterNetwork => at.List<ClusterNetworkInterface>().Where(one => parent.Equals(one.Network)),
        _ => null,
    };

    private protected override void Write(List<ClusterNetworkInterface> found) =>
        base.Write(found.FindAll(one => Selects<ClusterNode>(At(one), Node, one.NodeName) && Selects<ClusterNetwork>(At(one), Network, one.Network?.Name)));

    static bool Selects<T>(Connection at, string[]? patterns, string? name) where T : ClusterObject =>
        patterns == null || patterns.SelectMany(p => at.List<T>().Matching(p, one => one.Name, Kind.Of<T>().Noun)).Any(one => one.Equals(name));
}
