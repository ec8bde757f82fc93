namespace Microsoft.FailoverClusters.PowerShell;

/// Marks a parameter that cannot work with clusd. Giving it ends the cmdlet.
[AttributeUsage(AttributeTargets.Property)]
public sealed class UnsupportedAttribute(string alternative) : Attribute
{
    public string Alternative => alternative;
}

/// A command of clusctl that has --dry-run.
internal sealed record Change(Connection At, string[] Args, string Input = "")
{
    /// Returns "clusctl module OPERATION".
    public static Change Request(Connection at, string operation, object request) => new(at, ["module", operation], Connection.Encode(request));

    public string Run() => At.Run(Args, Input);
}

/// What all cmdlets share: how they connect, ask and fail.
public abstract class ClusterCommand : PSCmdlet
{
    internal const string AffinityHelp = "Acts even if that violates an affinity rule.";
    internal const string ClusterHelp = "The name or address of the cluster or of a node. The default is that of clusctl.";
    internal const string ForceHelp = "Does not ask for confirmation.";
    internal const string LockedHelp = "Acts even if a resource is in locked mode. A group's LockedFromMoving still applies.";
    internal const string NoHyperV = "There are no Hyper-V machines. Use -Name.";
    internal const string ReasonHelp = "Has no effect: the history records the account and the request, but no reason.";
    internal const string WaitHelp = "The longest time to wait, in seconds. 0 returns at once. The default is no limit.";

    readonly Dictionary<string, Connection> connections = [];
    Dictionary<string, string>? alternatives; // by unsupported parameter
    ConfirmImpact? impact;
    bool yesToAll, noToAll;

    /// Does the work for one input.
    private protected abstract void Run();

    protected sealed override void ProcessRecord()
    {
        alternatives ??= MyInvocation.MyCommand.Parameters.Values
            .SelectMany(p => p.Attributes.OfType<UnsupportedAttribute>().Select(a => (p.Name, a.Alternative))).ToDictionary();
        foreach (var (name, alternative) in alternatives)
        {
            if (Given(name) && MyInvocation.BoundParameters[name] is not (null or SwitchParameter { IsPresent: false }))
            {
                Refuse($"-{name} does not work with clusd. {alternative}");
            }
        }
        Attempt(null, Run);
    }

    /// Ends the cmdlet, because clusd cannot do what was asked.
    private protected void Refuse(string message) =>
        ThrowTerminatingError(new ClusterCmdletException(message, ErrorCategory.NotImplemented).ToRecord(MyInvocation.MyCommand, null));

    private protected bool Given(string parameter) => MyInvocation.BoundParameters.ContainsKey(parameter);

    /// Returns a parameter that is not mandatory on Windows, although the cmdlet needs it.
    private protected static string Required(string? value, string parameter) => value ?? throw new ClusterCmdletException($"-{parameter} is missing.");

    /// Runs a step. Its failure becomes one error record, which obeys the caller's preference.
    private protected void Attempt(object? target, Action step)
    {
        try
        {
            step();
        }
        catch (ClusterCmdletException e)
        {
            WriteError(e.ToRecord(MyInvocation.MyCommand, target));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or WildcardPatternException or PSInvalidOperationException)
        {
            WriteError(new ClusterCmdletException(e.Message, ErrorCategory.InvalidOperation).ToRecord(MyInvocation.MyCommand, target));
        }
    }

    private protected void AttemptEach<T>(IEnumerable<T> targets, Action<T> step)
    {
        foreach (T target in targets) Attempt(target, () => step(target));
    }

    private protected Connection Connect(string? cluster)
    {
        cluster ??= "";
        return connections.GetValueOrDefault(cluster) ?? (connections[cluster] = new Connection(cluster, this));
    }

    /// Returns this cmdlet's connection to the cluster of an object.
    private protected Connection At(ClusterObject target) => Connect(target.Connection.Name);

    /// Applies -WhatIf and -Confirm. With ask it also asks, unless -Confirm is given. All three show
    /// the forecast of the change.
    private protected bool Confirm(string subject, string action, Change? change = null, bool ask = false)
    {
        ask &= !Given("Confirm");
        bool whatIf = LanguagePrimitives.IsTrue(Given("WhatIf") ? MyInvocation.BoundParameters["WhatIf"] : GetVariableValue("WhatIfPreference"));
        bool confirms = Given("Confirm")
            ? LanguagePrimitives.IsTrue(MyInvocation.BoundParameters["Confirm"])
            : Enum.TryParse($"{GetVariableValue("ConfirmPreference")}", true, out ConfirmImpact least)
                && least != ConfirmImpact.None && least <= (impact ??= new CommandMetadata(GetType()).ConfirmImpact);
        if (!whatIf && (ask && !yesToAll && !noToAll || confirms)) ShowForecast(change);
        if (ShouldProcess(subject, action))
        {
            return !ask || ShouldContinue($"{action} '{subject}'?", MyInvocation.MyCommand.Name, ref yesToAll, ref noToAll);
        }
        if (whatIf) ShowForecast(change);
        return false;
    }

    /// Makes a change if Confirm allows it, and reports whether it did.
    private protected bool Apply(string subject, string action, Change change, bool ask = false)
    {
        if (!Confirm(subject, action, change, ask)) return false;
        change.Run();
        return true;
    }

    /// A refusal is a warning, because an earlier step of a script may be missing under -WhatIf.
    void ShowForecast(Change? change)
    {
        if (change == null) return;
        try
        {
            string[] lines = change.At.Run(["--dry-run=true", .. change.Args], change.Input).Lines();
            foreach (string line in lines.SkipWhile(line => line.StartsWith("would ", StringComparison.Ordinal))) Host.UI.WriteLine("  " + line);
        }
        catch (ClusterCmdletException e)
        {
            WriteWarning($"This would fail: {e.Message}");
        }
    }

    /// Runs a change that waits. If its time passes, the object is still pending, which is no error.
    private protected void Await(Change change)
    {
        try
        {
            change.Run();
        }
        catch (ClusterCmdletException e) when (e.Category == ErrorCategory.OperationTimeout)
        {
            WriteWarning(e.Message);
        }
    }

    /// Writes an object in its new state.
    private protected void WriteUpdated(ClusterObject target)
    {
        target.Update(At(target));
        WriteObject(target);
    }
}
