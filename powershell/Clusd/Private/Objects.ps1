# The objects that the cmdlets return. The enums have the numbers of Windows.

enum ClusterNodeState { Unknown = -1; Up; Down; Paused; Joining }
enum ClusterGroupState { Unknown = -1; Online; Offline; Failed; PartialOnline; Pending }
enum ClusterResourceState { Unknown = -1; Inherited; Initializing; Online; Offline; Failed; Pending = 128; OnlinePending; OfflinePending }
enum ClusterNetworkState { Unknown = -1; Unavailable; Down; Partitioned; Up }
enum ClusterNetInterfaceState { Unknown = -1; Unavailable; Failed; Unreachable; Up }
enum ClusterNetworkRole { None; Cluster; Client; ClusterAndClient }
enum ClusterNodeDrainStatus { NotInitiated; InProgress; Completed; Failed }
enum ClusterGroupType {
    Cluster = 1; AvailableStorage; Temporary; ClusterSharedVolume; ClusterStoragePool
    FileServer = 100; PrintServer; DhcpServer; Dtc; Msmq; Wins; StandAloneDfs; GenericApplication; GenericService; GenericScript
    IScsiNameService; VirtualMachine; TsSessionBroker; IScsiTarget; ScaleoutFileServer; VMReplicaBroker; TaskScheduler
    Unknown = 9999
}

# Properties.ps1 adds the public properties.
class ClusterObject {
    hidden [string] $Kind       # the noun of clusctl
    hidden [string] $Connection # the value of -Cluster
    hidden [psobject] $Row      # what clusctl has told so far

    # Reads the state and the properties again. The ID finds an object that was renamed.
    [void] Update() {
        $key = if ($this.Kind -in 'group', 'resource') { $this.Row.PSObject.Properties['id'] }
        $key ??= $this.Row.PSObject.Properties['name']
        $this.Row = Invoke-ClusdRequest get @{ class = $this.Kind; name = ${key}?.Value } $this.Connection
    }

    hidden [object] Field([string] $key) {
        if (-not $this.Row.PSObject.Properties[$key]) { $this.Update() }
        return $this.Row.$key
    }

    hidden [object] Read([string] $name) { return Read-ClusdMember $this $name }
    hidden [void] Write([string] $name, [object] $value) { Write-ClusdMember $this $name $value }

    [string] ToString() { return $this.Field('name') }
    [int] GetHashCode() { return [StringComparer]::OrdinalIgnoreCase.GetHashCode($this.ToString()) }

    # An object equals its name.
    [bool] Equals([object] $other) {
        return ($other -is [string] -or $other -is $this.GetType()) -and $this.ToString().Equals("$other", 'OrdinalIgnoreCase')
    }
}

class Cluster : ClusterObject {}
class ClusterNode : ClusterObject {}
class ClusterGroup : ClusterObject {}
class ClusterResource : ClusterObject {}
class ClusterResourceType : ClusterObject {}
class ClusterNetwork : ClusterObject {}
class ClusterNetworkInterface : ClusterObject {}

$script:Classes = @{
    cluster = [Cluster]; node = [ClusterNode]; group = [ClusterGroup]; resource = [ClusterResource]
    'type' = [ClusterResourceType]; network = [ClusterNetwork]; 'interface' = [ClusterNetworkInterface]
}

function ConvertTo-ClusdObject {
    param([string] $Kind, [string] $Connection, [psobject[]] $Rows)
    $class = $script:Classes[$Kind]
    foreach ($row in $Rows) {
        $object = $class::new()
        $object.Kind = $Kind
        $object.Connection = $Connection
        $object.Row = $row
        $object
    }
}

# Returns an object that asks the cluster when more than its name is read.
function New-ClusdObject {
    param([string] $Kind, [string] $Connection, [string] $Name)
    if ($Kind -eq 'cluster') { return ConvertTo-ClusdObject $Kind $Connection ([pscustomobject] @{}) }
    if ($Name) { ConvertTo-ClusdObject $Kind $Connection ([pscustomobject] @{ name = $Name }) }
}

# Returns the object with exactly this name, or all objects of a kind. It runs clusctl once.
function Get-ClusdObject {
    param([string] $Kind, [string] $Name, [string] $Cluster)
    if (-not $Name -and $Kind -ne 'cluster') {
        return ConvertTo-ClusdObject $Kind $Cluster @(Invoke-Clusctl $Kind, 'list' -Cluster $Cluster)
    }
    $row = Invoke-ClusdRequest get @{ class = $Kind; name = $Name } $Cluster
    if ($Kind -eq 'cluster' -and $Cluster -in '', '.') { $script:DefaultClusterName = $row.name }
    ConvertTo-ClusdObject $Kind $Cluster $row
}
