// The enums of the cmdlets that Windows generates from CIM classes.

global using Microsoft.PowerShell.Cmdletization.GeneratedTypes.MSCLUSTER.MSCluster_AffinityRule;
global using Microsoft.PowerShell.Cmdletization.GeneratedTypes.MSCLUSTER.MSCluster_FaultDomain;
global using Microsoft.PowerShell.Cmdletization.GeneratedTypes.MSCLUSTER.MSCluster_GroupSet;

namespace Microsoft.PowerShell.Cmdletization.GeneratedTypes.MSCLUSTER
{
    namespace MSCluster_AffinityRule
    {
        public enum RuleType : uint { SameFaultDomain = 1, SameNode, DifferentFaultDomain, DifferentNode }
    }

    namespace MSCluster_FaultDomain
    {
        public enum FaultDomainType : uint { Unknown, Site = 1000, Rack = 2000, Chassis = 3000, Node = 4000, StorageNode = 5000 }
    }

    namespace MSCluster_GroupSet
    {
        public enum StartupSettingType : uint { Delay = 1, Online }
    }
}
