namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterAffinityRule"), OutputType(typeof(ClusterAffinityRule))]
[Help("Gets affinity rules, which keep groups together or apart.", "Get-ClusterAffinityRule")]
public sealed class GetClusterAffinityRuleCommand : CimGetCommand<ClusterAffinityRule>;

[Cmdlet(VerbsCommon.New, "ClusterAffinityRule", SupportsShouldProcess = true), OutputType(typeof(ClusterAffinityRule))]
[Help("Creates an affinity rule. It is enabled, and has no groups.", "New-ClusterAffinityRule Apart -RuleType DifferentNode")]
public sealed class NewClusterAffinityRuleCommand : CimCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = "The name of the rule.")]
    public string Name { get; set; } = "";

    [Parameter(HelpMessage = "Where the rule wants its groups. There is no default.")]
    public RuleType RuleType { get; set; }

    private protected override void Run() => Create<ClusterAffinityRule>(Name, at => EditRule(at, new { Verb = "create", Name, Type = RuleType }));
}

[Cmdlet(VerbsCommon.Set, "ClusterAffinityRule", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterAffinityRule))]
[Help("Changes an affinity rule. The cluster may move groups to satisfy it.", "Set-ClusterAffinityRule Apart -Enabled $false")]
public sealed class SetClusterAffinityRuleCommand : CimChangeCommand<ClusterAffinityRule>
{
    [Parameter(HelpMessage = "Where the rule wants its groups.")]
    public RuleType RuleType { get; set; }

    [Parameter(HelpMessage = "1 or $true turns the rule on, and 0 or $false turns it off.")]
    public uint Enabled { get; set; }

    [Parameter(HelpMessage = "With 1, the rule only guides placement: it refuses no move, and moves no running group.")]
    public uint SoftAntiAffinity { get; set; }

    private protected override void Run()
    {
        RequireOneOf(nameof(RuleType), nameof(Enabled), nameof(SoftAntiAffinity));
        bool? enabled = Given(nameof(Enabled)) ? Enabled != 0 : null;
        bool? soft = Given(nameof(SoftAntiAffinity)) ? SoftAntiAffinity != 0 : null;
        ChangeEach("Change the affinity rule", (at, rule) => EditRule(at, new { Verb = "update", rule.Name, Type = RuleType, enabled, soft }));
    }
}

[Cmdlet(VerbsCommon.Remove, "ClusterAffinityRule", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterAffinityRule))]
[Help("Deletes an affinity rule. Its groups stay.", "Remove-ClusterAffinityRule Apart")]
public sealed class RemoveClusterAffinityRuleCommand : CimChangeCommand<ClusterAffinityRule>
{
    private protected override void Run() =>
        ChangeEach("Delete the affinity rule", (at, rule) => EditRule(at, new { Verb = "delete", rule.Name }), deletes: true);
}

[Cmdlet(VerbsCommon.Add, "ClusterGroupToAffinityRule", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterAffinityRule))]
[Help("Adds groups to an affinity rule. The cluster may move them to satisfy it.", "Add-ClusterGroupToAffinityRule Apart -Groups DNS1, DNS2")]
public sealed class AddClusterGroupToAffinityRuleCommand : CimChangeCommand<ClusterAffinityRule>
{
    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The names of the groups.")]
    public string[] Groups { get; set; } = [];

    private protected override void Run() =>
        ChangeEach("Add groups to the affinity rule", (at, rule) => EditRule(at, new { Verb = "update", rule.Name, Add = Groups }));
}

[Cmdlet(VerbsCommon.Remove, "ClusterGroupFromAffinityRule", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterAffinityRule))]
[Help("Removes groups from an affinity rule.", "Remove-ClusterGroupFromAffinityRule Apart -Groups DNS2")]
public sealed class RemoveClusterGroupFromAffinityRuleCommand : CimChangeCommand<ClusterAffinityRule>
{
    [Parameter(ParameterSetName = ByName, Position = 0, ValueFromPipelineByPropertyName = true, HelpMessage = NamesHelp)]
    [Alias("Set"), ValidateNotNullOrEmpty]
    public override string[]? Name { get; set; }

    [Parameter(Mandatory = true, Position = 1, HelpMessage = "The names of the groups.")]
    public string[] Groups { get; set; } = [];

    private protected override void Run() =>
        ChangeEach("Remove groups from the affinity rule", (at, rule) => EditRule(at, new { Verb = "update", rule.Name, Remove = Groups }));
}
