using System.Security.AccessControl;

namespace Microsoft.FailoverClusters.PowerShell;

/// Stands for NTAccount, which .NET has only on Windows. It equals its name and its SID.
public sealed class ClusterIdentity(string name, string sid)
{
    public string Value => name;

    public override string ToString() => name;

    public override int GetHashCode() => StringComparer.OrdinalIgnoreCase.GetHashCode(name);

    public override bool Equals(object? other) => other.Unwrap() is string or ClusterIdentity && (name.SameName($"{other}") || sid.SameName($"{other}"));
}

public sealed class ClusterAccessRule : ClusterRecord
{
    readonly JsonElement entry;

    internal ClusterAccessRule(Cluster cluster, JsonElement facts) : base(cluster) => entry = facts;

    public Cluster Cluster => Source;
    public ClusterIdentity IdentityReference => new(entry.Text("account"), Sid);
    public string Sid => entry.Text("sid");
    public AccessControlType AccessControlType => entry.IsTrue("blocked") ? AccessControlType.Deny : AccessControlType.Allow;
    public ClusterRights ClusterRights => entry.Text("access") == "read" ? ClusterRights.Read : ClusterRights.Full;

    public override string ToString() => IdentityReference.Value;
}

public abstract class AccessCommand : ObjectCommand
{
    internal const string UserHelp = @"Accounts of the cluster, SIDs, or names such as BUILTIN\Guests. This machine looks up DOMAIN\NAME with wbinfo.";

    private protected static string SidOf(Connection at, string user) => at.Request("find-account", user).GetString()!;

    private protected void ChangeEach(string[] users, string action, params string[] verb)
    {
        Connection at = Connection;
        AttemptEach(users, user => Apply(user, action, ChangeOf(at, SidOf(at, user), verb)));
    }

    private protected static Change ChangeOf(Connection at, string sid, string[] verb) => new(at, ["cluster", "access", .. verb, "--", sid]);
}

[Cmdlet(VerbsCommon.Get, "ClusterAccess"), OutputType(typeof(ClusterAccessRule))]
[Help("Gets the entries of the cluster's access list.", "Get-ClusterAccess",
    Description = "An account without an entry may have access through a group.")]
public sealed class GetClusterAccessCommand : AccessCommand
{
    [Parameter(Position = 0, HelpMessage = UserHelp + " The default is all."), ValidateNotNullOrEmpty, SupportsWildcards]
    public string[]? User { get; set; }

    private protected override void Run()
    {
        Connection at = Connection;
        Cluster cluster = at.GetCluster();
        List<ClusterAccessRule> rules = [.. at.Request("access-list", new { }).Items().Select(entry => new ClusterAccessRule(cluster, entry))];
        List<ClusterAccessRule> Select(string user)
        {
            if (WildcardPattern.ContainsWildcardCharacters(user)) return rules.Matching(user, rule => rule.IdentityReference.Value, "account");
            string sid = SidOf(at, user);
            return rules.FindAll(rule => rule.Sid == sid);
        }
        if (User == null) WriteObject(rules, enumerateCollection: true);
        else AttemptEach(User, user => WriteObject(Select(user), enumerateCollection: true));
    }
}

[Cmdlet(VerbsSecurity.Grant, "ClusterAccess", SupportsShouldProcess = true)]
[Help("Grants access to the cluster. This replaces the account's entry, also one that blocks it.", "Grant-ClusterAccess monitor -ReadOnly")]
public sealed class GrantClusterAccessCommand : AccessCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = UserHelp)]
    public string[] User { get; set; } = [];

    [Parameter(HelpMessage = "Grants full access, with which an account can run any program as root on the nodes.")]
    public SwitchParameter Full { get; set; }

    [Parameter(HelpMessage = "Grants read-only access, which is the default.")]
    public SwitchParameter ReadOnly { get; set; }

    private protected override void Run()
    {
        if (Full && ReadOnly) throw new ClusterCmdletException("Give either -Full or -ReadOnly.");
        ChangeEach(User, Full ? "Grant full access" : "Grant read-only access", "grant", $"--read={!Full}");
    }
}

[Cmdlet(VerbsSecurity.Block, "ClusterAccess", SupportsShouldProcess = true)]
[Help("Denies an account access to the cluster, regardless of its groups.", @"Block-ClusterAccess CORP\intern")]
public sealed class BlockClusterAccessCommand : AccessCommand
{
    [Parameter(Mandatory = true, Position = 0, HelpMessage = UserHelp)]
    public string[] User { get; set; } = [];

    private protected override void Run() => ChangeEach(User, "Block access", "block", "--yes");
}

[Cmdlet(VerbsCommon.Remove, "ClusterAccess", SupportsShouldProcess = true)]
[Help("Removes an account from the access list. It may still have access through a group.", "Remove-ClusterAccess monitor")]
public sealed class RemoveClusterAccessCommand : AccessCommand
{
    [Parameter(Position = 0, HelpMessage = UserHelp), ValidateNotNullOrEmpty]
    public string[]? User { get; set; }

    private protected override void Run()
    {
        const string action = "Remove from the access list";
        string[] verb = ["rm", "--yes"];
        if (User != null)
        {
            ChangeEach(User, action, verb);
            return;
        }
        AttemptEach(RawInputs.DefaultIfEmpty(), input =>
        {
            var rule = new PipedRecord(input);
            if (!rule.Is<ClusterAccessRule>()) throw new ClusterCmdletException("Either give -User, or pipe the output of Get-ClusterAccess.");
            Apply(rule.Text("IdentityReference"), action, ChangeOf(rule.Connect(Connect, Cluster), rule.Text("Sid"), verb));
        });
    }
}
