namespace Microsoft.FailoverClusters.PowerShell;

public sealed class ClusterOwnerNodeList(ClusterObject clusterObject, ClusterNode[] ownerNodes) : ShortNamed
{
    public ClusterObject ClusterObject => clusterObject;
    public ICollection<ClusterNode> OwnerNodes => ownerNodes;
}

[Cmdlet(VerbsCommon.Get, "ClusterOwnerNode"), OutputType(typeof(ClusterOwnerNodeList))]
[Help("Gets the preferred owners of a group, or the possible owners of a resource or a type.", "(Get-ClusterOwnerNode -Group Shop).OwnerNodes")]
public sealed class GetClusterOwnerNodeCommand : ObjectCommand
{
    [Parameter(HelpMessage = "The name of the group."), ValidateNotNullOrEmpty]
    public string? Group { get; set; }

    [Parameter(HelpMessage = "The name of the resource."), Alias("Res"), ValidateNotNullOrEmpty]
    public string? Resource { get; set; }

    [Parameter(HelpMessage = "The name of the type."), Alias("ResType"), ValidateNotNullOrEmpty]
    public string? ResourceType { get; set; }

    private protected override void Run() => EachOf(
        [
            (nameof(Group), Kind.Of<ClusterGroup>(), Group), (nameof(Resource), Kind.Of<ClusterResource>(), Resource),
            (nameof(ResourceType), Kind.Of<ClusterResourceType>(), ResourceType),
        ],
        target =>
        {
            Connection at = At(target);
            WriteObject(new ClusterOwnerNodeList(target, [.. at.Part(target, "owners").Texts().Select(node => at.Refer<ClusterNode>(node)!)]));
        });
}

[Cmdlet(VerbsCommon.Set, "ClusterOwnerNode", SupportsShouldProcess = true)]
[Help("Sets the preferred owners of a group, or the possible owners of a resource.", "Set-ClusterOwnerNode -Group Shop -Owners NODE2, NODE1")]
public sealed class SetClusterOwnerNodeCommand : ObjectCommand
{
    [Parameter(Mandatory = true, ValueFromRemainingArguments = true,
        HelpMessage = "The nodes, for a group in order of preference. An empty list removes the preference.")]
    [AllowEmptyCollection, AllowEmptyString]
    public string[] Owners { get; set; } = [];

    [Parameter(HelpMessage = "The name of the group."), ValidateNotNullOrEmpty]
    public string? Group { get; set; }

    [Parameter(HelpMessage = "The name of the resource."), ValidateNotNullOrEmpty]
    public string? Resource { get; set; }

    private protected override void Run() =>
        EachOf([(nameof(Group), Kind.Of<ClusterGroup>(), Group), (nameof(Resource), Kind.Of<ClusterResource>(), Resource)], target =>
        {
            string[] nodes = [.. Owners.Where(node => !string.IsNullOrEmpty(node)).Distinct(StringComparer.OrdinalIgnoreCase)];
            if (nodes.Length == 0 && target is ClusterResource) throw new ClusterCmdletException($"The resource '{target}' needs a possible owner. Name a node.");
            target.FollowRename(At(target));
            Apply(target.Name, "Set the owners", new(At(target), [target.Kind.Noun, "owners", "--", target.Name, .. nodes.DefaultIfEmpty("-")]));
        });
}
