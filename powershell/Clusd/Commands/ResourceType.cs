namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterResourceType"), OutputType(typeof(ClusterResourceType))]
[Help("Gets resource types: all, or that of a piped resource.", "Get-ClusterResourceType 'Generic*'")]
public sealed class GetClusterResourceTypeCommand : GetCommand<ClusterResourceType>
{
    private protected override IEnumerable<ClusterResourceType>? Related(Connection at, ClusterObject parent) =>
        parent is ClusterResource resource ? [at.Get<ClusterResourceType>(resource.Type)] : null;
}

[Cmdlet(VerbsCommon.Add, "ClusterResourceType", SupportsShouldProcess = true), OutputType(typeof(ClusterResourceType))]
[Help("Registers a resource type. Its handler must be installed on all nodes.", "Add-ClusterResourceType Queue /usr/lib/clusd/queue")]
public sealed class AddClusterResourceTypeCommand : ObjectCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = "The name of the type.")]
    public string Name { get; set; } = "";

    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The program that handles the resources.")]
    public string Dll { get; set; } = "";

    [Parameter(Position = 2, HelpMessage = "The name that clients show."), ValidateNotNullOrEmpty]
    public string? DisplayName { get; set; }

    private protected override void Run()
    {
        var change = new Change(Connection, ["type", "create", $"--handler={Dll}", $"--display={DisplayName}", "--", Name]);
        if (Apply(Name, "Create the resource type", change)) WriteObject(Connection.Get<ClusterResourceType>(Name));
    }
}

[Cmdlet(VerbsCommon.Remove, "ClusterResourceType", SupportsShouldProcess = true)]
[Help("Deletes a resource type that has no resources.", "Remove-ClusterResourceType Queue")]
public sealed class RemoveClusterResourceTypeCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The exact names."), ValidateNotNullOrEmpty]
    public string[]? Name { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }

    private protected override void Run() => Each<ClusterResourceType>(Name, type =>
        Apply(type.Name, "Delete the resource type", new(At(type), ["type", "rm", "--yes", "--", type.Name])));
}
