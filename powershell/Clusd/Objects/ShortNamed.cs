namespace Microsoft.FailoverClusters.PowerShell;

/// An object that the module of 0.3.0 returned under a type name without a namespace. It keeps that
/// name in PSTypeNames, where scripts, views and type extensions look for it.
public abstract class ShortNamed
{
    internal ShortNamed()
    {
        var names = new PSObject(this).TypeNames;
        if (this is ClusterObject) names.Insert(1, nameof(ClusterObject));
        names.Insert(1, GetType().Name);
    }
}
