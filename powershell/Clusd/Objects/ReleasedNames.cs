// The objects of the module of 0.3.0 had type names without a namespace. These base classes keep
// those names in PSTypeNames, where scripts, views and type extensions look for them.

public abstract class ClusterObject;
public abstract class Cluster : Microsoft.FailoverClusters.PowerShell.ClusterObject;
public abstract class ClusterNode : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterGroup : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterResource : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterResourceType : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterNetwork : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterNetworkInterface : Microsoft.FailoverClusters.PowerShell.ClusterMember;
public abstract class ClusterParameter;
public abstract class ClusterOwnerNodeList;
public abstract class ClusterResourceDependency;
public abstract class ClusterQuorumSettings;
public abstract class ClusterDiskInfo;
