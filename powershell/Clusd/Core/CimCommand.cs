namespace Microsoft.FailoverClusters.PowerShell;

/// A cmdlet that uses CIM on Windows, and so takes its clusters from -CimSession.
public abstract class CimCommand : ClusterCommand
{
    internal const string ByName = "Query (cdxml)", ByInput = "InputObject (cdxml)";
    internal const string NamesHelp = "The exact names.";
    internal const string FlagsHelp = "Has no effect: Microsoft documents no values.";

    // Microsoft's examples for affinity rules write -Cluster.
    [Parameter(HelpMessage = ClusterHelp), Alias("Session", "Cluster"), ValidateNotNullOrEmpty]
    public object[]? CimSession { get; set; }

    [Parameter(HelpMessage = "Has no effect: the cmdlet makes one call at a time.")]
    public int ThrottleLimit { get; set; }

    [Parameter, Unsupported("Use Start-Job.")]
    public SwitchParameter AsJob { get; set; }

    /// The clusters of -CimSession, or else one null.
    private protected string?[] Sessions => CimSession == null ? [null] : [.. CimSession.Select(ClusterOf)];

    static string ClusterOf(object session) => session.Unwrap() switch
    {
        string name => name,
        ClusterObject one => one.Connection.Name,
        _ => PSObject.AsPSObject(session).Properties["ComputerName"]?.Value as string is { Length: > 0 } computer
            ? computer
            : throw new ClusterCmdletException($"The session '{session}' has no ComputerName. Give the name of the cluster."),
    };

    private protected void EachCluster(Action<Connection> step) => AttemptEach(Sessions, cluster => step(Connect(cluster)));

    /// Creates a record in each cluster, and returns it.
    private protected void Create<T>(string name, Func<Connection, Change> change) where T : CimRecord => EachCluster(at =>
    {
        if (Apply(name, $"Create the {CimClass<T>.Noun}", change(at))) WriteObject(CimClass<T>.Get(at, name));
    });

    private protected void RequireOneOf(params string[] parameters)
    {
        if (!parameters.Any(Given)) throw new ClusterCmdletException($"Give at least one of -{string.Join(", -", parameters)}.");
    }

    private protected static Change EditRule(Connection at, object edit) => Change.Request(at, "change-topology", new { Rules = new[] { edit } });

    private protected static Change EditDomain(Connection at, object edit) => Change.Request(at, "change-topology", new { Domains = new[] { edit } });
}

/// A cmdlet that lists the records of one class.
public abstract class CimGetCommand<T> : CimCommand where T : CimRecord
{
    [Parameter(Position = 0, ValueFromPipelineByPropertyName = true, HelpMessage = "The names, which may have wildcards. The default is all.")]
    [ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? Name { get; set; }

    /// Applies the other parameters.
    private protected virtual bool Selects(T one) => true;

    private protected sealed override void Run() => EachCluster(at =>
    {
        List<T> all = CimClass<T>.List(at);
        void Write(List<T> found) => WriteObject(found.FindAll(Selects), enumerateCollection: true);
        if (Name == null) Write(all);
        else AttemptEach(Name, name => Write(all.Matching(name, one => one.Name, CimClass<T>.Noun)));
    });
}

/// A cmdlet that changes the records that are named or piped. Names are never patterns here, and no
/// name never means all.
public abstract class CimChangeCommand<T> : CimCommand where T : CimRecord
{
    [Parameter(ParameterSetName = ByName, Position = 0, ValueFromPipelineByPropertyName = true, HelpMessage = NamesHelp)]
    [ValidateNotNullOrEmpty]
    public virtual string[]? Name { get; set; }

    [Parameter(ParameterSetName = ByInput, Mandatory = true, ValueFromPipeline = true,
        HelpMessage = "The objects to change, as the Get cmdlet returns them, or others with their Name.")]
    public object[]? InputObject { get; set; }

    [Parameter(HelpMessage = "Returns the object.")]
    public SwitchParameter PassThru { get; set; }

    /// The names or IDs that the parameters give.
    private protected virtual string[]? Keys => Name;

    private protected void ChangeEach(string action, Func<Connection, T, Change> change, bool deletes = false)
    {
        void Step(Connection at, string key)
        {
            T target = CimClass<T>.Get(at, key);
            if (Apply(target.Name, action, change(at, target)) && PassThru) WriteObject(deletes ? target : CimClass<T>.Get(at, target.Key));
        }
        if (InputObject != null)
        {
            AttemptEach(InputObject, input => AttemptEach(Sessions, cluster => WithInput(input, cluster, Step)));
            return;
        }
        string[] keys = Keys ?? throw new ClusterCmdletException($"Either name the {CimClass<T>.Noun} with -Name, or pipe it.");
        EachCluster(at => AttemptEach(keys, key => Step(at, key)));
    }

    void WithInput(object input, string? cluster, Action<Connection, string> step)
    {
        var piped = new PipedRecord(input);
        if (piped.Is<T>())
        {
            step(piped.Connect(Connect, cluster), piped.Text(piped.Is<ClusterFaultDomain>() ? "Id" : "Name"));
        }
        else if (piped.Text("Name") != "" && !piped.Is<ClusterRecord>()) // such as a node, or a row of a CSV file
        {
            step(Connect(cluster ?? (input.Unwrap() as ClusterObject)?.Connection.Name), piped.Text("Name"));
        }
        else
        {
            throw new ClusterCmdletException($"The input '{input}' is no {CimClass<T>.Noun}. Pipe one, or name it with -Name.");
        }
    }
}
