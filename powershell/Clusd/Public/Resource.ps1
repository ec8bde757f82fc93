function Get-ClusterResource {
    <#
    .SYNOPSIS
    Gets resources.
    .PARAMETER Name
    The names of the resources, which may have wildcards. The default is all.
    .PARAMETER VMId
    Not available with clusd.
    .PARAMETER InputObject
    The cluster, or a node, group or resource type whose resources to get.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Get-ClusterGroup Shop | Get-ClusterResource
    #>
    [CmdletBinding(PositionalBinding = $false)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [Parameter(ValueFromPipelineByPropertyName)] [guid] $VMId,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ VMId = 'There are no Hyper-V machines. Use -Name.' }
        Find-ClusdObject $PSCmdlet resource
    }
}

function Add-ClusterResource {
    <#
    .SYNOPSIS
    Creates a resource in a group. The resource is offline.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Group
    The name of the group.
    .PARAMETER ResourceType
    The name of the type.
    .PARAMETER SeparateMonitor
    Sets the property SeparateMonitor.
    .PARAMETER InputObject
    The group, from Get-ClusterGroup.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Add-ClusterResource web -Group Shop -ResourceType 'Generic Application'
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Mandatory, Position = 0)] [string] $Name,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $Group,
        [Parameter(Mandatory, Position = 2)] [Alias('ResType', 'Type')] [string] $ResourceType,
        [switch] $SeparateMonitor,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet group "Create the resource '$Name'" -NameParameter Group {
            param($target)
            $arguments = @('resource', 'create', "--group=$target", "--type=$ResourceType", '--', $Name; if ($SeparateMonitor) { 'SeparateMonitor=1' })
            $null = Invoke-Clusctl $arguments -Cluster $target.Connection
            Get-ClusdObject resource $Name $target.Connection
        }
    }
}

function Remove-ClusterResource {
    <#
    .SYNOPSIS
    Deletes a resource that is offline.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Force
    Does not ask for confirmation.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Stop-ClusterResource web | Remove-ClusterResource -Force
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string[]] $Name,
        [switch] $Force,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Delete the resource' -Like 'resource rm' -Ask { param($target) Invoke-ClusdVerb $target rm '--yes' }
    }
}

function Start-ClusterResource {
    <#
    .SYNOPSIS
    Brings a resource and its providers online.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER ChooseBestNode
    Lets the cluster choose the node on which the group starts.
    .PARAMETER IgnoreLocked
    Not available with clusd.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Start-ClusterResource web -Wait 60
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [switch] $ChooseBestNode,
        [switch] $IgnoreLocked,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnoreLocked = 'Clear the property LockedFromMoving of the group instead.' }
        Invoke-ClusdChange $PSCmdlet resource 'Start the resource' -Like 'resource online --wait' { param($target) Start-ClusdObject $PSCmdlet $target }
    }
}

function Stop-ClusterResource {
    <#
    .SYNOPSIS
    Takes a resource and its dependents offline.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Wait
    The longest time to wait, in seconds. 0 returns at once. The default is no limit.
    .PARAMETER IgnoreLocked
    Not available with clusd.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Stop-ClusterResource web
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateRange(0, [int]::MaxValue)] [int] $Wait,
        [switch] $IgnoreLocked,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ IgnoreLocked = 'Clear the property LockedFromMoving of the group instead.' }
        Invoke-ClusdChange $PSCmdlet resource 'Stop the resource' -Like 'resource offline --wait' { param($target) Invoke-ClusdOperation $PSCmdlet $target offline '--yes' }
    }
}

function Move-ClusterResource {
    <#
    .SYNOPSIS
    Moves a resource to another group.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Group
    The name of the new group.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Move-ClusterResource web -Group Shop
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [Parameter(Position = 1)] [ValidateNotNullOrEmpty()] [string] $Group,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Move the resource' -Like 'resource regroup' -LikeOperand $Group {
            param($target)
            Invoke-ClusdVerb $target regroup -Operands (Get-ClusdRequired $PSCmdlet Group)
            $target.Update()
            $target
        }
    }
}

function Suspend-ClusterResource {
    <#
    .SYNOPSIS
    Turns maintenance mode on, in which the cluster neither checks nor restarts the resource.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER Force
    Has no effect: the cmdlet does not ask.
    .PARAMETER RedirectedAccess
    Not available with clusd.
    .PARAMETER VolumeName
    Not available with clusd.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Suspend-ClusterResource web
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [switch] $Force,
        [Alias('FileSystemRedirectedAccess')] [switch] $RedirectedAccess,
        [ValidateNotNullOrEmpty()] [string] $VolumeName,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{
            RedirectedAccess = 'There are no cluster shared volumes. Name a resource.'
            VolumeName = 'There are no cluster shared volumes. Name a resource.'
        }
        Invoke-ClusdChange $PSCmdlet resource 'Turn maintenance mode on' -Like 'resource maintenance' -LikeOperand on {
            param($target)
            Invoke-ClusdVerb $target maintenance -Operands on
            $target.Update()
            $target
        }
    }
}

function Resume-ClusterResource {
    <#
    .SYNOPSIS
    Turns maintenance mode off.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER VolumeName
    Not available with clusd.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Resume-ClusterResource web
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [ValidateNotNullOrEmpty()] [string] $VolumeName,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Deny-ClusdParameter $PSCmdlet @{ VolumeName = 'There are no cluster shared volumes. Name a resource.' }
        Invoke-ClusdChange $PSCmdlet resource 'Turn maintenance mode off' -Like 'resource maintenance' -LikeOperand off {
            param($target)
            Invoke-ClusdVerb $target maintenance -Operands off
            $target.Update()
            $target
        }
    }
}

function Test-ClusterResourceFailure {
    <#
    .SYNOPSIS
    Makes a resource fail, to test its recovery.
    .PARAMETER Name
    The name of the resource.
    .PARAMETER InputObject
    The resource, from Get-ClusterResource.
    .PARAMETER Cluster
    The name or address of the cluster or of a node. The default is that of clusctl.
    .EXAMPLE
    Test-ClusterResourceFailure web
    #>
    [CmdletBinding(PositionalBinding = $false, SupportsShouldProcess)]
    param(
        [Parameter(Position = 0)] [ValidateNotNullOrEmpty()] [string] $Name,
        [Parameter(ValueFromPipeline)] [ValidateNotNull()] [psobject] $InputObject,
        [ValidateNotNullOrEmpty()] [string] $Cluster
    )
    process {
        Invoke-ClusdChange $PSCmdlet resource 'Make the resource fail' -Like 'resource fail' {
            param($target)
            Invoke-ClusdVerb $target fail '--yes'
            $target.Update()
            $target
        }
    }
}
