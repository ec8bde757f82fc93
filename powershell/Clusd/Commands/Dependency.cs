namespace Microsoft.FailoverClusters.PowerShell;

public sealed class ClusterResourceDependency(ClusterResource resource, string expression) : ShortNamed
{
    public ClusterResource Resource => resource;
    public string DependencyExpression => expression;
}

[Cmdlet(VerbsCommon.Get, "ClusterResourceDependency"), OutputType(typeof(ClusterResourceDependency))]
[Help("Gets the dependency expression of a resource.", "Get-ClusterGroup Shop | Get-ClusterResource | Get-ClusterResourceDependency")]
public sealed class GetClusterResourceDependencyCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The names of the resources."), ValidateNotNullOrEmpty]
    public string[]? Resource { get; set; }

    [Parameter(HelpMessage = "Writes IDs instead of names in the expression.")]
    public SwitchParameter Guid { get; set; }

    private protected override void Run() => Each<ClusterResource>(Resource, resource =>
        WriteObject(new ClusterResourceDependency(resource, At(resource).Part(resource, Guid ? "dependency-ids" : "dependency").ToString())),
        nameof(Resource));
}

/// A cmdlet that runs "clusctl dep VERB" for each resource, and returns the resource.
public abstract class DependencyCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The name of the dependent resource."), ValidateNotNullOrEmpty]
    public string? Resource { get; set; }

    private protected void ChangeEach(string action, string verb, string operand) => Each<ClusterResource>(Resource, resource =>
    {
        if (Apply(resource.Name, action, new(At(resource), ["dep", verb, "--", resource.Name, operand]))) WriteObject(resource);
    }, nameof(Resource));
}

public abstract class ProviderCommand : DependencyCommand
{
    [Parameter(Position = 1, HelpMessage = "The name of the resource that it depends on."), ValidateNotNullOrEmpty]
    public string? Provider { get; set; }

    [Parameter(HelpMessage = ReasonHelp)]
    public string? Reason { get; set; }
}

[Cmdlet(VerbsCommon.Add, "ClusterResourceDependency", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Makes a resource depend on another one of its group.", "Add-ClusterResourceDependency web 'Shop IP'")]
public sealed class AddClusterResourceDependencyCommand : ProviderCommand
{
    private protected override void Run() => ChangeEach("Add the dependency", "add", Required(Provider, nameof(Provider)));
}

[Cmdlet(VerbsCommon.Remove, "ClusterResourceDependency", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Removes one dependency of a resource.", "Remove-ClusterResourceDependency web 'Shop IP'")]
public sealed class RemoveClusterResourceDependencyCommand : ProviderCommand
{
    private protected override void Run() => ChangeEach("Remove the dependency", "rm", Required(Provider, nameof(Provider)));
}

[Cmdlet(VerbsCommon.Set, "ClusterResourceDependency", SupportsShouldProcess = true), OutputType(typeof(ClusterResource))]
[Help("Replaces the dependencies of a resource.", "Set-ClusterResourceDependency web '[Shop IP] and ([Disk A] or [Disk B])'")]
public sealed class SetClusterResourceDependencyCommand : DependencyCommand
{
    [Parameter(Position = 1, HelpMessage = "The expression. An empty one removes all dependencies.")]
    public string? Dependency { get; set; }

    private protected override void Run() =>
        ChangeEach("Set the dependency", "set", Required(Given(nameof(Dependency)) ? Dependency ?? "" : null, nameof(Dependency)));
}
