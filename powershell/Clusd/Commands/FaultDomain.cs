namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterFaultDomain"), OutputType(typeof(ClusterFaultDomain))]
[Help("Gets fault domains: sites, racks, chassis and nodes.", "Get-ClusterFaultDomain -Type Site")]
public sealed class GetClusterFaultDomainCommand : CimGetCommand<ClusterFaultDomain>
{
    [Parameter(HelpMessage = "Gets only the fault domains of these types."), Alias("FaultDomainType"), ValidateNotNull]
    public FaultDomainType[]? Type { get; set; }

    [Parameter(HelpMessage = "Gets only the fault domains with these IDs."), ValidateNotNullOrEmpty]
    public string[]? Id { get; set; }

    private protected override bool Selects(ClusterFaultDomain one) => (Type?.Contains(one.Type) ?? true) && (Id?.Any(one.Id.SameName) ?? true);
}

[Cmdlet(VerbsCommon.New, "ClusterFaultDomain", SupportsShouldProcess = true), OutputType(typeof(ClusterFaultDomain))]
[Help("Creates a site, rack or chassis.", "New-ClusterFaultDomain -Name Rack1 -Type Rack -Parent Berlin")]
public sealed class NewClusterFaultDomainCommand : CimCommand
{
    [Parameter(Mandatory = true, HelpMessage = "The name of the fault domain.")]
    public string Name { get; set; } = "";

    [Parameter(Mandatory = true, HelpMessage = "Site, Rack or Chassis. A node becomes a fault domain when it joins."), Alias("Type")]
    public FaultDomainType FaultDomainType { get; set; }

    [Parameter(HelpMessage = "The fault domain that contains it."), Alias("Parent")]
    public string? FaultDomain { get; set; }

    [Parameter(HelpMessage = "One line of text.")]
    public string? Description { get; set; }

    [Parameter(HelpMessage = "Where it is, such as an address or a room.")]
    public string? Location { get; set; }

    [Parameter(HelpMessage = FlagsHelp)]
    public uint Flags { get; set; }

    private protected override void Run() => Create<ClusterFaultDomain>(Name, at =>
        EditDomain(at, new { Verb = "create", Name, Type = FaultDomainType, Parent = FaultDomain, Description, Location }));
}

public abstract class FaultDomainCommand : CimChangeCommand<ClusterFaultDomain>
{
    [Parameter(ParameterSetName = ByName, HelpMessage = "The IDs, instead of the names."), ValidateNotNullOrEmpty]
    public string[]? Id { get; set; }

    [Parameter(HelpMessage = FlagsHelp)]
    public uint Flags { get; set; }

    private protected override string[]? Keys =>
        Name != null && Id != null ? throw new ClusterCmdletException("Give either -Name or -Id.") : Name ?? Id;
}

[Cmdlet(VerbsCommon.Set, "ClusterFaultDomain", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterFaultDomain))]
[Help("Changes the name, parent, description or location of a fault domain.", "Set-ClusterFaultDomain NODE1, NODE2 -Parent Rack1")]
public sealed class SetClusterFaultDomainCommand : FaultDomainCommand
{
    [Parameter(HelpMessage = "The new name. PreferredSite follows it."), ValidateNotNullOrEmpty]
    public string? NewName { get; set; }

    [Parameter(HelpMessage = "The fault domain that contains it, or '' for none."), Alias("Parent")]
    public string? FaultDomain { get; set; }

    [Parameter(HelpMessage = "One line of text.")]
    public string? Description { get; set; }

    [Parameter(HelpMessage = "Where it is, such as an address or a room.")]
    public string? Location { get; set; }

    private protected override void Run()
    {
        RequireOneOf(nameof(NewName), nameof(FaultDomain), nameof(Description), nameof(Location));
        string? Setting(string parameter) => Given(parameter) ? $"{MyInvocation.BoundParameters[parameter]}" : null; // $null clears it
        ChangeEach("Change the fault domain", (at, domain) => EditDomain(at, new
        {
            Verb = "update", domain.Name, domain.Type, NewName,
            Parent = Setting(nameof(FaultDomain)), Description = Setting(nameof(Description)), Location = Setting(nameof(Location)),
        }));
    }
}

[Cmdlet(VerbsCommon.Remove, "ClusterFaultDomain", SupportsShouldProcess = true, DefaultParameterSetName = ByName)]
[OutputType(typeof(ClusterFaultDomain))]
[Help("Deletes an empty site, rack or chassis.", "Remove-ClusterFaultDomain Rack1")]
public sealed class RemoveClusterFaultDomainCommand : FaultDomainCommand
{
    private protected override void Run() =>
        ChangeEach("Delete the fault domain", (at, domain) => EditDomain(at, new { Verb = "delete", domain.Name, domain.Type }), deletes: true);
}

[Cmdlet(VerbsCommon.Get, "ClusterFaultDomainXML"), OutputType(typeof(string))]
[Help("Gets all fault domains as XML.", "Get-ClusterFaultDomainXML | Out-File sites.xml")]
public sealed class GetClusterFaultDomainXMLCommand : CimCommand
{
    [Parameter(HelpMessage = FlagsHelp)]
    public uint Flags { get; set; }

    private protected override void Run() => EachCluster(at => WriteObject(at.Run(["faultdomain", "export"]).TrimEnd()));
}

[Cmdlet(VerbsCommon.Set, "ClusterFaultDomainXML", SupportsShouldProcess = true)]
[Help("Replaces all fault domains by those of an XML document.", "Get-Content sites.xml | Set-ClusterFaultDomainXML")]
public sealed class SetClusterFaultDomainXMLCommand : CimCommand
{
    readonly List<string> lines = [];

    [Parameter(Mandatory = true, Position = 0, ValueFromPipeline = true, HelpMessage = "The document: one text, its lines, or an [xml] object.")]
    [AllowEmptyString, DocumentText]
    public string XML { get; set; } = "";

    [Parameter(HelpMessage = FlagsHelp)]
    public uint Flags { get; set; }

    private protected override void Run() => lines.Add(XML);

    protected override void EndProcessing() => Attempt(null, () =>
    {
        string document = string.Join('\n', lines);
        if (document.IndexOfAny(['\uFFFD', '\0']) >= 0)
        {
            throw new ClusterCmdletException("The XML was read in the wrong encoding. Name that of its file with Get-Content -Encoding.");
        }
        EachCluster(at => Apply(at.GetCluster().Name, "Replace all fault domains", new(at, ["faultdomain", "import", "--yes", "-"], document)));
    });

    sealed class DocumentTextAttribute : ArgumentTransformationAttribute
    {
        public override object? Transform(EngineIntrinsics engine, object? value) => value.Unwrap() switch
        {
            System.Xml.XmlNode node => node.OuterXml,
            IList list => string.Join('\n', list.Cast<object>()),
            _ => value,
        };
    }
}
