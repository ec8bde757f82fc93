namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterGroupSet"), OutputType(typeof(ClusterGroupSet))]
[Help("Gets group sets, which order the start of groups.", "Get-ClusterGroupSet")]
public sealed class GetClusterGroupSetCommand : CimGetCommand<ClusterGroupSet>
{
    [Parameter(HelpMessage = "Gets only the global sets, or only the others."), ValidateNotNull]
    public bool[]? IsGlobal { get; set; }

    private protected override bool Selects(ClusterGroupSet one) => IsGlobal?.Contains(one.IsGlobal) ?? true;
}

[Cmdlet(VerbsCommon.New, "ClusterGroupSet", SupportsShouldProcess = true), OutputType(typeof(ClusterGroupSet))]
[Help("Creates a group set.", "New-ClusterGroupSet Shops -Group Shop -Providers Databases")]
public sealed class NewClusterGroupSetCommand : CimCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = "The name of the set.")]
    public string Name { get; set; } = "";

    [Parameter(HelpMessage = "The groups of the set.")]
    public string[]? Group { get; set; }

    [Parameter(HelpMessage = "The sets that start before it.")]
    public string[]? Providers { get; set; }

    private protected override void Run() => Create<ClusterGroupSet>(Name, at => Change.Request(at, "create-set",
        new { Class = "group set", Name, Groups = Group, Dependencies = Providers?.Select(provider => new[] { provider }) }));
}

[Cmdlet(VerbsCommon.Set, "ClusterGroupSet", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Changes when the dependents of a group set may start.", "Set-ClusterGroupSet Databases -StartupDelayTrigger Online")]
public sealed class SetClusterGroupSetCommand : CimChangeCommand<ClusterGroupSet>
{
    [Parameter(HelpMessage = "Whether a group counts after a delay, or when it is online."), Alias("StartupSetting")]
    public StartupSettingType StartupDelayTrigger { get; set; }

    [Parameter(HelpMessage = "How many groups of the set the dependents wait for. 4294967295 means all."), Alias("Count")]
    public uint StartupCount { get; set; }

    [Parameter(HelpMessage = "With the trigger Delay, the seconds from the start of a group until it counts."), Alias("Delay")]
    public uint StartupDelay { get; set; }

    [Parameter(HelpMessage = "Whether the set starts before the groups that are in no global set.")]
    public bool IsGlobal { get; set; }

    private protected override void Run()
    {
        RequireOneOf(nameof(StartupDelayTrigger), nameof(StartupCount), nameof(StartupDelay), nameof(IsGlobal));
        Dictionary<string, uint> settings = [];
        if (Given(nameof(StartupDelayTrigger))) settings["StartupSetting"] = (uint)StartupDelayTrigger;
        if (Given(nameof(StartupCount))) settings["StartupCount"] = StartupCount;
        if (Given(nameof(StartupDelay))) settings["StartupDelay"] = StartupDelay;
        if (Given(nameof(IsGlobal))) settings["IsGlobal"] = IsGlobal ? 1u : 0;
        ChangeEach("Change the group set", (at, set) => Change.Request(at, "change-set", new { set.Name, settings }));
    }
}

[Cmdlet(VerbsCommon.Remove, "ClusterGroupSet", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Deletes a group set on which nothing depends. Its groups stay.", "Remove-ClusterGroupSet Shops")]
public sealed class RemoveClusterGroupSetCommand : CimChangeCommand<ClusterGroupSet>
{
    private protected override void Run() =>
        ChangeEach("Delete the group set", (at, set) => new(at, ["groupset", "rm", "--yes", "--", set.Name]), deletes: true);
}

[Cmdlet(VerbsCommon.Add, "ClusterGroupToSet", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Adds a group that is in no set to a group set.", "Add-ClusterGroupToSet Shops -Group Shop")]
public sealed class AddClusterGroupToSetCommand : CimChangeCommand<ClusterGroupSet>
{
    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The name of the group.")]
    public string Group { get; set; } = "";

    private protected override void Run() =>
        ChangeEach($"Add the group '{Group}'", (at, set) => Change.Request(at, "add-to-set", new { set.Name, Argument = Group }));
}

[Cmdlet(VerbsCommon.Remove, "ClusterGroupFromSet", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Removes a group from a group set.", "Remove-ClusterGroupFromSet Shops -Group Shop")]
public sealed class RemoveClusterGroupFromSetCommand : CimChangeCommand<ClusterGroupSet>
{
    [Parameter(ParameterSetName = ByName, Position = 0, ValueFromPipelineByPropertyName = true, HelpMessage = NamesHelp)]
    [Alias("Set"), ValidateNotNullOrEmpty]
    public override string[]? Name { get; set; }

    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The name of the group.")]
    public string Group { get; set; } = "";

    private protected override void Run() =>
        ChangeEach($"Remove the group '{Group}'", (at, set) => new(at, ["groupset", "rm-group", "--", set.Name, Group]));
}

[Cmdlet(VerbsCommon.Get, "ClusterGroupSetDependency"), OutputType(typeof(ClusterGroupSet))]
[Help("Gets the group sets that meet all given conditions.", "Get-ClusterGroupSetDependency -Provider Databases")]
public sealed class GetClusterGroupSetDependencyCommand : CimCommand
{
    [Parameter(HelpMessage = "Gets the set that contains this group."), ValidateNotNullOrEmpty]
    public string? ContainedGroup { get; set; }

    [Parameter(HelpMessage = "Gets the sets that this set depends on."), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(HelpMessage = "Gets the sets that depend on this set."), ValidateNotNullOrEmpty]
    public string? Provider { get; set; }

    [Parameter(HelpMessage = "Gets the set that this group depends on."), ValidateNotNullOrEmpty]
    public string? DependentGroup { get; set; }

    private protected override void Run() => EachCluster(at =>
    {
        string? member = ContainedGroup == null ? null : at.Get<ClusterGroup>(ContainedGroup).Name;
        string? provider = Provider == null ? null : CimClass<ClusterGroupSet>.Get(at, Provider).Name;
        string[]? ofSet = Name == null ? null : CimClass<ClusterGroupSet>.Get(at, Name).ProviderNames;
        string? ofGroup = DependentGroup == null ? null : at.Part(at.Get<ClusterGroup>(DependentGroup), "provider-set").ToString();
        WriteObject(CimClass<ClusterGroupSet>.List(at).FindAll(set =>
            (member == null || set.GroupNames.Contains(member)) && (provider == null || set.ProviderNames.Contains(provider)) &&
            (ofSet == null || ofSet.Contains(set.Name)) && (ofGroup == null || ofGroup == set.Name)), enumerateCollection: true);
    });
}

public abstract class SetProviderCommand : CimChangeCommand<ClusterGroupSet>
{
    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The name of the set that starts first.")]
    public string Provider { get; set; } = "";

    private protected void ChangeProvider(string verb, string operation) =>
        ChangeEach($"{verb} the dependency on '{Provider}'", (at, set) => Change.Request(at, operation, new { set.Name, Argument = Provider }));
}

[Cmdlet(VerbsCommon.Add, "ClusterGroupSetDependency", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Makes a group set start after another. Neither may be empty.", "Add-ClusterGroupSetDependency Shops -Provider Databases")]
public sealed class AddClusterGroupSetDependencyCommand : SetProviderCommand
{
    private protected override void Run() => ChangeProvider("Add", "add-provider");
}

[Cmdlet(VerbsCommon.Remove, "ClusterGroupSetDependency", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterGroupSet))]
[Help("Removes one dependency of a group set.", "Remove-ClusterGroupSetDependency Shops -Provider Databases")]
public sealed class RemoveClusterGroupSetDependencyCommand : SetProviderCommand
{
    private protected override void Run() => ChangeProvider("Remove", "remove-provider");
}
