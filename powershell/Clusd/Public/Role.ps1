function Add-ClusterGenericApplicationRole {
    <#
    .SYNOPSIS
    Creates a role that runs a program. The role has a network name and addresses, and is brought
    online.
    .PARAMETER CommandLine
    The absolute path of the program on the nodes.
    .PARAMETER Parameters
    The arguments of the program.
    .PARAMETER Name
    The name of the group and its network name. The default is made from the name of the cluster.
    .PARAMETER StaticAddress
    The addresses of the role, each in a cluster network or as ADDRESS/PREFIX. The default is an
    address from DHCP in each network for clients.
    .PARAMETER IgnoreNetwork
    The networks, as names or ADDRESS/PREFIX, that get no address from DHCP.
    .PARAMETER Storage
    Disks of Available Storage that the role gets.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER CheckpointKey
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterGenericApplicationRole Shop -CommandLine /opt/shop/till -StaticAddress 192.0.2.80
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory)] [string] $CommandLine,
        [string] $Parameters,
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $StaticAddress,
        [ValidateNotNullOrEmpty()] [string[]] $IgnoreNetwork,
        [ValidateNotNullOrEmpty()] [string[]] $Storage,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [ValidateNotNullOrEmpty()] [string[]] $CheckpointKey,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ CheckpointKey = 'Nodes have no Windows registry. Replicate files with clusctl checkpoint add.' }
        Add-ClusdRole $PSCmdlet GenericApplication 'Generic Application' "CommandLine=$CommandLine $Parameters".TrimEnd()
    }
}

function Add-ClusterGenericServiceRole {
    <#
    .SYNOPSIS
    Creates a role that runs a service. The role has a network name and addresses, and is brought
    online.
    .PARAMETER ServiceName
    The systemd unit or init script.
    .PARAMETER Name
    The name of the group and its network name. The default is made from the name of the cluster.
    .PARAMETER StaticAddress
    The addresses of the role, each in a cluster network or as ADDRESS/PREFIX. The default is an
    address from DHCP in each network for clients.
    .PARAMETER IgnoreNetwork
    The networks, as names or ADDRESS/PREFIX, that get no address from DHCP.
    .PARAMETER Storage
    Disks of Available Storage that the role gets.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER CheckpointKey
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterGenericServiceRole Web -ServiceName nginx -StaticAddress 192.0.2.81
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory)] [string] $ServiceName,
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $StaticAddress,
        [ValidateNotNullOrEmpty()] [string[]] $IgnoreNetwork,
        [ValidateNotNullOrEmpty()] [string[]] $Storage,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [ValidateNotNullOrEmpty()] [string[]] $CheckpointKey,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ CheckpointKey = 'Nodes have no Windows registry. Replicate files with clusctl checkpoint add.' }
        Add-ClusdRole $PSCmdlet GenericService 'Generic Service' "ServiceName=$ServiceName"
    }
}

function Add-ClusterGenericScriptRole {
    <#
    .SYNOPSIS
    Creates a role that a script controls. The role has a network name and addresses, and is brought
    online.
    .PARAMETER ScriptFilePath
    The absolute path of an executable on the nodes.
    .PARAMETER Name
    The name of the group and its network name. The default is made from the name of the cluster.
    .PARAMETER StaticAddress
    The addresses of the role, each in a cluster network or as ADDRESS/PREFIX. The default is an
    address from DHCP in each network for clients.
    .PARAMETER IgnoreNetwork
    The networks, as names or ADDRESS/PREFIX, that get no address from DHCP.
    .PARAMETER Storage
    Disks of Available Storage that the role gets.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterGenericScriptRole Queue -ScriptFilePath /opt/queue/control -StaticAddress 192.0.2.82
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory)] [string] $ScriptFilePath,
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $StaticAddress,
        [ValidateNotNullOrEmpty()] [string[]] $IgnoreNetwork,
        [ValidateNotNullOrEmpty()] [string[]] $Storage,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Add-ClusdRole $PSCmdlet GenericScript 'Generic Script' "ScriptFilepath=$ScriptFilePath"
    }
}

function Add-ClusterServerRole {
    <#
    .SYNOPSIS
    Creates a role to which you add the resources of an application. The role has a network name and
    addresses, and is brought online.
    .PARAMETER Name
    The name of the group and its network name. The default is made from the name of the cluster.
    .PARAMETER StaticAddress
    The addresses of the role, each in a cluster network or as ADDRESS/PREFIX. The default is an
    address from DHCP in each network for clients.
    .PARAMETER IgnoreNetwork
    The networks, as names or ADDRESS/PREFIX, that get no address from DHCP.
    .PARAMETER Storage
    Disks of Available Storage that the role gets.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER InputObject
    The cluster, from Get-Cluster.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterServerRole Shop -StaticAddress 192.0.2.80
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string[]] $StaticAddress,
        [ValidateNotNullOrEmpty()] [string[]] $IgnoreNetwork,
        [ValidateNotNullOrEmpty()] [string[]] $Storage,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Add-ClusdRole $PSCmdlet Unknown
    }
}
