namespace Microsoft.FailoverClusters.PowerShell;

/// Stands for an instance of a class of root\MSCluster.
public abstract class CimRecord : ClusterRecord
{
    readonly Row row;

    internal CimRecord(Cluster cluster, Row facts) : base(cluster) => row = facts;

    public string Name => Get<string>("Name");

    /// What finds the record in its cluster.
    internal virtual string Key => Name;

    private protected T Get<T>(string fact) => (T)Values.Decode(row.GetValueOrDefault(fact), typeof(T));

    private protected string[] Texts(string fact) => row.GetValueOrDefault(fact).Texts();

    public override string ToString() => Name;
}

/// Reads the records of one class.
internal static class CimClass<T> where T : CimRecord
{
    sealed record Facts(string Noun, string Part, Func<Cluster, Row, CimRecord> Create);

    static readonly Facts facts = new Dictionary<Type, Facts>
    {
        [typeof(ClusterGroupSet)] = new("group set", "group-sets", (cluster, row) => new ClusterGroupSet(cluster, row)),
        [typeof(ClusterAffinityRule)] = new("affinity rule", "affinity-rules", (cluster, row) => new ClusterAffinityRule(cluster, row)),
        [typeof(ClusterFaultDomain)] = new("fault domain", "fault-domains", (cluster, row) => new ClusterFaultDomain(cluster, row)),
    }[typeof(T)];

    public static string Noun => facts.Noun;

    public static List<T> List(Connection at)
    {
        Cluster cluster = at.GetCluster();
        return [.. at.Part(cluster, facts.Part).Items().Select(item => (T)facts.Create(cluster, new Row(item)))];
    }

    /// Returns the record with exactly this name or key.
    public static T Get(Connection at, string key) => List(at).Find(one => one.Key.SameName(key) || one.Name.SameName(key))
        ?? throw new ClusterCmdletException($"There is no {Noun} '{key}'.", ErrorCategory.ObjectNotFound);
}

public sealed class ClusterGroupSet : CimRecord
{
    internal ClusterGroupSet(Cluster cluster, Row facts) : base(cluster, facts) { }

    public string[] GroupNames => Texts("Groups");
    public string[] ProviderNames => Texts("Providers");
    public StartupSettingType StartupDelayTrigger => Get<StartupSettingType>("StartupSetting");
    public uint StartupCount => Get<uint>("StartupCount");
    public uint StartupDelay => Get<uint>("StartupDelay");
    public bool IsGlobal => Get<bool>("IsGlobal");
    public ulong StatusInformation => Get<ulong>("StatusInformation");
    public string ClusterNodeObjectReturnedFrom => Get<string>("Node");
    public bool IsAvailabilitySet => Get<bool>("IsAvailabilitySet");
    public uint FaultDomains => Get<uint>("FaultDomains");
    public uint UpdateDomains => Get<uint>("UpdateDomains");
    public bool ReserveSpareNode => Get<bool>("ReserveSpareNode");
    public string[] NodeDomainInfo => [];
}

public sealed class ClusterAffinityRule : CimRecord
{
    internal ClusterAffinityRule(Cluster cluster, Row facts) : base(cluster, facts) { }

    public RuleType RuleType => Get<RuleType>("Type");
    public string[] Groups => Texts("Groups");
    public uint Enabled => Get<uint>("Enabled");
    public uint SoftAntiAffinity => Get<uint>("Soft");
}

public sealed class ClusterFaultDomain : CimRecord
{
    internal ClusterFaultDomain(Cluster cluster, Row facts) : base(cluster, facts) { }

    public string Id => Get<string>("Id");
    public FaultDomainType Type => Get<FaultDomainType>("Type");
    public string Description => Get<string>("Description");
    public string Location => Get<string>("Location");
    public string ParentName => Get<string>("Parent");
    public string ParentId => Get<string>("ParentId");
    public string[] ChildrenNames => Texts("Children");

    internal override string Key => Id;
}
