namespace Microsoft.FailoverClusters.PowerShell;

[Cmdlet(VerbsCommon.Get, "ClusterParameter"), OutputType(typeof(ClusterParameter))]
[Help("Gets the private properties of an object, or else of the cluster. The value of a secret is empty.",
    "Get-ClusterResource 'Shop IP' | Get-ClusterParameter Address")]
public sealed class GetClusterParameterCommand : ObjectCommand
{
    [Parameter(Position = 0, HelpMessage = "The names, which may have wildcards. The default is all."), ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? Name { get; set; }

    private protected override void Run() => AttemptEach(Inputs, owner =>
    {
        List<ClusterParameter> all = [.. At(owner).Part(owner, "parameters").Items().Select(json => ClusterParameter.Decode(owner, json))];
        if (Name == null) WriteObject(all, enumerateCollection: true);
        else AttemptEach(Name, pattern => WriteObject(all.Matching(pattern, p => p.Name, "parameter"), enumerateCollection: true));
    });
}

[Cmdlet(VerbsCommon.Set, "ClusterParameter", SupportsShouldProcess = true, DefaultParameterSetName = Single)]
[Help("Sets private properties of an object, or else of the cluster, all or none.",
    "Get-ClusterResource 'Shop IP' | Set-ClusterParameter -Multiple @{ Address = '192.0.2.80'; SubnetMask = '255.255.255.0' }",
    Description = "The input may also be new or changed ClusterParameter objects. Those of one object are stored together.")]
public sealed class SetClusterParameterCommand : ObjectCommand
{
    const string Single = "Single Parameter";
    readonly List<ClusterParameter> piped = [];

    [Parameter(Position = 0, ParameterSetName = Single, HelpMessage = "The name of the parameter."), ValidateNotNullOrEmpty]
    public string? Name { get; set; }

    [Parameter(Position = 1, ParameterSetName = Single,
        HelpMessage = "The value. A secure string or the password of a credential is stored as a secret, which no client can read.")]
    public PSObject? Value { get; set; }

    [Parameter(Position = 0, ParameterSetName = "Multiple Parameter", HelpMessage = "Several names with their values.")]
    public Hashtable? Multiple { get; set; }

    [Parameter(HelpMessage = "Adds parameters that the object does not have, with the types of their values.")]
    public SwitchParameter Create { get; set; }

    [Parameter(HelpMessage = "Removes the parameters.")]
    public SwitchParameter Delete { get; set; }

    private protected override void Run()
    {
        if (Create && Delete) throw new ClusterCmdletException("-Create and -Delete exclude each other.");
        AttemptEach(InputObject == null ? [.. Inputs] : RawInputs, input =>
        {
            if (input.Unwrap() is not ClusterParameter parameter) Store(FromArguments(ToObject(input), Name));
            else if (Name != null || Multiple != null || Given(nameof(Value))) Store(FromArguments(parameter.ClusterObject, Name ?? parameter.Name));
            else if (Delete || !parameter.IsWithheld) piped.Add(parameter);
        });
    }

    protected override void EndProcessing()
    {
        foreach (var together in piped.GroupBy(p => (p.ClusterObject.Connection.Name, p.ClusterObject)))
        {
            Attempt(together.Key.ClusterObject, () => Store([.. together]));
        }
    }

    List<ClusterParameter> FromArguments(ClusterObject owner, string? name)
    {
        if (Multiple != null) return [.. Multiple.Cast<DictionaryEntry>().Select(entry => new ClusterParameter(owner, $"{entry.Key}", entry.Value))];
        if (name == null || !(Given(nameof(Value)) || Delete)) throw new ClusterCmdletException("Give -Name and -Value, or -Multiple.");
        return [new ClusterParameter(owner, name, Value)];
    }

    /// Stores parameters of one object.
    void Store(List<ClusterParameter> parameters)
    {
        if (parameters is not [{ ClusterObject: var owner }, ..]) return;
        List<Setting> settings = [.. parameters.Select(p => p.ToSetting(Create, Delete))];
        owner.FollowRename(At(owner));
        if (Confirm(owner.Name, (Delete ? "Delete " : "Set ") + string.Join(", ", parameters.Select(p => p.Name)))) owner.Store(At(owner), settings);
    }
}
