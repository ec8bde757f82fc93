<#
.SYNOPSIS
Runs each FailoverClusters cmdlet that clusd serves, and writes a table of the results.

.DESCRIPTION
With -ReadOnly, it changes nothing and runs on any cluster.

Otherwise use it only on a cluster of at least three nodes that you can throw away. It drains and
stops nodes, stops the whole cluster, and raises the cluster's functional level. The objects that it
creates have names that start with CT and a random number, and it removes them at the end.

It needs PowerShell 5.1 or later and a FailoverClusters module.
The module may be Microsoft's or clusd's. The script skips the cmdlets that the module lacks.
The exit code is 1 if a cmdlet failed, and 2 if the script refused to run.

.PARAMETER Cluster
The name of the cluster.

.PARAMETER ReadOnly
Runs only cmdlets that read. The table then has no error messages, because those may contain names.

.PARAMETER ConfirmThrowAway
The same name again. It confirms that nothing of value runs on the cluster.

.PARAMETER FreeAddress
An unused IPv4 address on the cluster's client network. Without it, the roles are skipped.

.PARAMETER ScriptPath
A script on all nodes for Add-ClusterGenericScriptRole.

.PARAMETER ServiceName
A stopped service on all nodes for Add-ClusterGenericServiceRole.

.PARAMETER Account
An account whose access is granted, blocked and removed. It must not have an entry yet.

.PARAMETER UseDisk
Adds the first available disk, which mounts it.

.PARAMETER Dhcp
Creates an address by DHCP for Update-ClusterIPResource.

.PARAMETER Destroy
Ends by evicting a node and removing the cluster.

.PARAMETER Path
The file for the table.

.EXAMPLE
.\Test-Clusd.ps1 -Cluster LAB -ReadOnly

.EXAMPLE
.\Test-Clusd.ps1 -Cluster LAB -ConfirmThrowAway LAB -FreeAddress 192.0.2.80
#>
#Requires -Version 5.1
[CmdletBinding()]
param(
    [Parameter(Mandatory = $true)] [string] $Cluster,
    [string] $ConfirmThrowAway,
    [string] $FreeAddress,
    [string] $ScriptPath,
    [string] $ServiceName,
    [string] $Account = 'BUILTIN\Guests',
    [switch] $UseDisk,
    [switch] $Dhcp,
    [switch] $Destroy,
    [string] $Path = 'clusd-cmdlets.md',
    [switch] $ReadOnly
)

$ErrorActionPreference = 'Stop'
if ($ReadOnly) {
    $changing = 'ConfirmThrowAway', 'FreeAddress', 'ScriptPath', 'ServiceName', 'Account', 'UseDisk', 'Dhcp', 'Destroy'
    $given = @($PSBoundParameters.Keys | Where-Object { $changing -contains $_ })
    if ($given.Count -gt 0) {
        Write-Warning "-ReadOnly changes nothing, so it cannot be given with -$($given -join ' or -')."
        exit 2
    }
} elseif ($ConfirmThrowAway -ne $Cluster) {
    Write-Warning "This script stops the cluster $Cluster. If you can throw it away, add -ConfirmThrowAway $Cluster. To only read, add -ReadOnly."
    exit 2
}
Import-Module FailoverClusters
$module = Get-Module FailoverClusters
Set-Content -LiteralPath $Path -Value '' # fails now if the table cannot be written

$prefix = 'CT' + (Get-Random -Minimum 100000 -Maximum 999999)
$on = @{ Cluster = $Cluster }
$cim = @{ CimSession = $Cluster }
$results = New-Object System.Collections.ArrayList
$state = @{ Nodes = @(); Disk = $null }
$group, $group2, $app, $app2 = "$prefix-G1", "$prefix-G2", "$prefix-R1", "$prefix-R2"
$set, $set2, $rule, $site, $type = "$prefix-S1", "$prefix-S2", "$prefix-Rule", "$prefix-Site", "$prefix-Type"

# Format-ErrorKind returns the type and the code of an error's first cause, without its message.
function Format-ErrorKind([Exception] $Failure) {
    $cause = $Failure.GetBaseException()
    $code = $cause.HResult
    if ($cause -is [ComponentModel.Win32Exception]) { $code = $cause.NativeErrorCode }
    '{0} 0x{1:x}' -f $cause.GetType().Name, $code
}

# Step runs the test of one cmdlet. -Needs maps what the test needs to whether it is there.
function Step([string] $Cmdlet, [scriptblock] $Test, [hashtable] $Needs = @{}) {
    $result, $detail, $kind = 'pass', '', ''
    $missing = @($Needs.Keys | Where-Object { -not $Needs[$_] } | Sort-Object)
    if (-not $module.ExportedCommands.ContainsKey($Cmdlet)) {
        $result, $detail = 'skip', 'is not in the module'
    } elseif ($missing.Count -gt 0) {
        $result, $detail = 'skip', ('needs ' + ($missing -join ' and '))
    } else {
        try {
            $null = & $Test
        } catch {
            $result, $detail = 'FAIL', "$($_.Exception.Message) [$($_.FullyQualifiedErrorId)]"
            $kind = Format-ErrorKind $_.Exception
        }
    }
    Write-Host "$result  $Cmdlet  $detail"
    if ($ReadOnly -and $kind) { $detail = $kind }
    $null = $results.Add([pscustomobject]@{ Cmdlet = $Cmdlet; Result = $result; Detail = $detail })
}

# Expect fails the step unless the condition becomes true within the given time.
function Expect([scriptblock] $Condition, [int] $Seconds = 30) {
    $end = (Get-Date).AddSeconds($Seconds)
    do {
        $cause = $null
        try { if (& $Condition) { return } } catch { $cause = $_.Exception }
        Start-Sleep -Milliseconds 500
    } while ((Get-Date) -lt $end)
    $message = "the cmdlet returned, but this is not true: $($Condition.ToString().Trim())"
    if ($cause) { throw [Exception]::new("${message}: $($cause.Message)", $cause) }
    throw $message
}

# Tidy runs one part of the cleanup. A failure does not stop the others. A cmdlet that the module
# lacks is no failure, because its step was skipped.
function Tidy([scriptblock] $Action) {
    try {
        $null = & $Action
    } catch [System.Management.Automation.CommandNotFoundException] {
        Write-Verbose $_.Exception.Message
    } catch {
        Write-Warning "Cleanup failed: $($_.Exception.Message)"
    }
}

function Test-Reading {
    Step 'Get-Cluster' { Expect { (Get-Cluster -Name $Cluster).Name } 0 }
    Step 'Get-ClusterNode' { $state.Nodes = @(Get-ClusterNode @on | ForEach-Object { $_.Name }); Expect { $state.Nodes } 0 }
    Step 'Get-ClusterNetwork' { Expect { Get-ClusterNetwork @on } 0 }
    Step 'Get-ClusterNetworkInterface' { Expect { Get-ClusterNetworkInterface @on } 0 }
    Step 'Get-ClusterResourceType' { Expect { Get-ClusterResourceType @on -Name 'Generic Application' } 0 }
    Step 'Get-ClusterQuorum' { Expect { Get-ClusterQuorum @on } 0 }
    Step 'Get-ClusterSharedVolume' { Get-ClusterSharedVolume @on }
    Step 'Get-ClusterAccess' { Expect { Get-ClusterAccess @on } 0 }
    Step 'Get-ClusterAvailableDisk' { Get-ClusterAvailableDisk @on }
}

# Test-ExistingObjects reads the objects that the cluster has. It asks for details of only one each.
function Test-ExistingObjects {
    $first = @{ Group = $null; Resource = $null; Set = $null }
    Step 'Get-ClusterGroup' { $first.Group = @(Get-ClusterGroup @on)[0]; Expect { $first.Group } 0 }
    Step 'Get-ClusterResource' { $first.Resource = @(Get-ClusterResource @on)[0] }
    $resource = @{ 'a resource' = $first.Resource }
    Step 'Get-ClusterOwnerNode' { Expect { $first.Group | Get-ClusterOwnerNode } 0 } @{ 'a group' = $first.Group }
    Step 'Get-ClusterParameter' { $first.Resource | Get-ClusterParameter } $resource
    Step 'Get-ClusterResourceDependency' { Expect { $first.Resource | Get-ClusterResourceDependency } 0 } $resource
    Step 'Get-ClusterCheckpoint' { $first.Resource | Get-ClusterCheckpoint } $resource
    Step 'Get-ClusterGroupSet' { $first.Set = @(Get-ClusterGroupSet @cim)[0] }
    Step 'Get-ClusterGroupSetDependency' { Get-ClusterGroupSetDependency @cim -Provider $first.Set.Name } @{ 'a group set' = $first.Set }
    Step 'Get-ClusterAffinityRule' { Get-ClusterAffinityRule @cim }
    Step 'Get-ClusterFaultDomain' { Get-ClusterFaultDomain @cim }
    Step 'Get-ClusterFaultDomainXML' { Expect { Get-ClusterFaultDomainXML @cim } 0 }
}

# Get-ClusterLog does not only read: it makes each node write a file.
function Test-Log {
    Step 'Get-ClusterLog' {
        $dir = New-Item -ItemType Directory -Path (Join-Path ([IO.Path]::GetTempPath()) $prefix)
        try {
            Get-ClusterLog @on -Destination $dir.FullName -TimeSpan 5
            Expect { Get-ChildItem -LiteralPath $dir.FullName } 0
        } finally { Remove-Item -LiteralPath $dir.FullName -Recurse }
    }
}

function Test-Settings {
    Step 'Set-ClusterLog' {
        $level = (Get-Cluster -Name $Cluster).ClusterLogLevel
        try {
            Set-ClusterLog @on -Level 4
            Expect { (Get-Cluster -Name $Cluster).ClusterLogLevel -eq 4 }
        } finally { Set-ClusterLog @on -Level $level }
    }
    $entry = { Get-ClusterAccess @on | Where-Object { "$($_.IdentityReference)" -eq $Account } }
    $unused = @{ 'an -Account without an entry' = $false }
    Tidy { $unused['an -Account without an entry'] = -not (& $entry) }
    Step 'Grant-ClusterAccess' { Grant-ClusterAccess @on -User $Account -ReadOnly; Expect $entry } $unused
    Step 'Block-ClusterAccess' {
        Block-ClusterAccess @on -User $Account -Confirm:$false
        Expect { & $entry | Where-Object { "$($_.AccessControlType)" -eq 'Deny' } }
    } $unused
    Step 'Remove-ClusterAccess' { Remove-ClusterAccess @on -User $Account; Expect { -not (& $entry) } } $unused
    Step 'Add-ClusterResourceType' { Add-ClusterResourceType @on -Name $type -Dll "/usr/lib/clusd/$type" }
    Step 'Remove-ClusterResourceType' { Remove-ClusterResourceType @on -Name $type -Confirm:$false }
    Step 'Update-ClusterFunctionalLevel' { Update-ClusterFunctionalLevel @on -Force }
}

function Test-Building {
    Step 'Add-ClusterGroup' { Add-ClusterGroup @on -Name $group; Add-ClusterGroup @on -Name $group2 }
    Step 'Get-ClusterGroup' { Expect { (Get-ClusterGroup @on -Name $group).Name -eq $group } 0 }
    Step 'Add-ClusterResource' {
        Add-ClusterResource @on -Name $app -Group $group -ResourceType 'Generic Application'
        Add-ClusterResource @on -Name $app2 -Group $group2 -ResourceType 'Generic Application'
    }
    Step 'Get-ClusterResource' { Expect { (Get-ClusterResource @on -Name $app).Name -eq $app } 0 }
    Step 'Set-ClusterParameter' {
        foreach ($name in $app, $app2) { Get-ClusterResource @on -Name $name | Set-ClusterParameter -Name CommandLine -Value '/bin/sleep 86400' }
    }
    Step 'Get-ClusterParameter' { Expect { (Get-ClusterResource @on -Name $app | Get-ClusterParameter -Name CommandLine).Value -eq '/bin/sleep 86400' } 0 }
    Step 'Move-ClusterResource' { Move-ClusterResource @on -Name $app2 -Group $group; Expect { "$((Get-ClusterResource @on -Name $app2).OwnerGroup)" -eq $group } }
    Step 'Add-ClusterResourceDependency' { Add-ClusterResourceDependency @on -Resource $app -Provider $app2 }
    Step 'Get-ClusterResourceDependency' { Expect { (Get-ClusterResourceDependency @on -Resource $app).DependencyExpression -like "*$app2*" } 0 }
    Step 'Remove-ClusterResourceDependency' { Remove-ClusterResourceDependency @on -Resource $app -Provider $app2 -Confirm:$false }
    Step 'Set-ClusterResourceDependency' { Set-ClusterResourceDependency @on -Resource $app -Dependency "[$app2]" }
    Step 'Get-ClusterResourceDependencyReport' { Expect { Get-ClusterResourceDependencyReport @on -Group $group } 0 }
    Step 'Set-ClusterOwnerNode' { Set-ClusterOwnerNode @on -Group $group -Owners $state.Nodes }
    Step 'Get-ClusterOwnerNode' { Expect { @((Get-ClusterOwnerNode @on -Group $group).OwnerNodes).Count -eq $state.Nodes.Count } 0 }
    Step 'Add-ClusterCheckpoint' { Add-ClusterCheckpoint @on -ResourceName $app -RegistryCheckpoint "/var/tmp/$prefix" }
    Step 'Get-ClusterCheckpoint' { Expect { Get-ClusterCheckpoint @on -ResourceName $app } 0 }
    Step 'Remove-ClusterCheckpoint' { Remove-ClusterCheckpoint @on -ResourceName $app -CheckpointName "/var/tmp/$prefix" -RegistryCheckpoint -Force }
}

function Test-Running {
    $last = $state.Nodes | Select-Object -Last 1
    $several = @{ 'two nodes' = $state.Nodes.Count -gt 1 }
    Step 'Start-ClusterGroup' { Start-ClusterGroup @on -Name $group -Wait 60; Expect { (Get-ClusterGroup @on -Name $group).State -eq 'Online' } }
    Step 'Stop-ClusterResource' { Stop-ClusterResource @on -Name $app -Wait 60; Expect { (Get-ClusterResource @on -Name $app).State -eq 'Offline' } }
    Step 'Start-ClusterResource' { Start-ClusterResource @on -Name $app -Wait 60; Expect { (Get-ClusterResource @on -Name $app).State -eq 'Online' } }
    Step 'Test-ClusterResourceFailure' { Test-ClusterResourceFailure @on -Name $app; Expect { (Get-ClusterResource @on -Name $app).State -eq 'Online' } }
    Step 'Move-ClusterGroup' {
        Move-ClusterGroup @on -Name $group -Node $last -Wait 60
        Expect { "$((Get-ClusterGroup @on -Name $group).OwnerNode)" -eq $last }
    } $several
    Step 'Suspend-ClusterNode' {
        Suspend-ClusterNode @on -Name $last -Drain -Confirm:$false
        Expect { "$((Get-ClusterGroup @on -Name $group).OwnerNode)" -ne $last }
        # The drain may also move the cluster's name, which a later step needs.
        Expect { $name = Get-ClusterResource @on -Name 'Cluster Name'; $name.State -eq 'Online' -and "$($name.OwnerNode)" -ne $last } 120
    } $several
    Step 'Resume-ClusterNode' { Resume-ClusterNode @on -Name $last; Expect { (Get-ClusterNode @on -Name $last).State -eq 'Up' } } $several
    Step 'Stop-ClusterGroup' { Stop-ClusterGroup @on -Name $group -Wait 60; Expect { (Get-ClusterGroup @on -Name $group).State -eq 'Offline' } }
}

function Test-GroupSets {
    Step 'New-ClusterGroupSet' { New-ClusterGroupSet @cim -Name $set; New-ClusterGroupSet @cim -Name $set2 -Group $group2 }
    Step 'Set-ClusterGroupSet' { Set-ClusterGroupSet @cim -Name $set -StartupDelay 7 }
    Step 'Get-ClusterGroupSet' { Expect { (Get-ClusterGroupSet @cim -Name $set).StartupDelay -eq 7 } 0 }
    Step 'Add-ClusterGroupToSet' { Add-ClusterGroupToSet @cim -Name $set -Group $group; Expect { (Get-ClusterGroupSet @cim -Name $set).GroupNames -contains $group } 0 }
    Step 'Add-ClusterGroupSetDependency' { Add-ClusterGroupSetDependency @cim -Name $set -Provider $set2 }
    Step 'Get-ClusterGroupSetDependency' { Expect { Get-ClusterGroupSetDependency @cim -Provider $set2 } 0 }
    Step 'Remove-ClusterGroupSetDependency' { Remove-ClusterGroupSetDependency @cim -Name $set -Provider $set2 }
    Step 'Remove-ClusterGroupFromSet' { Remove-ClusterGroupFromSet @cim -Name $set -Group $group }
    Step 'Remove-ClusterGroupSet' { Remove-ClusterGroupSet @cim -Name $set, $set2 -Confirm:$false }
}

function Test-Placement {
    Step 'New-ClusterAffinityRule' { New-ClusterAffinityRule @cim -Name $rule -RuleType SameNode }
    Step 'Set-ClusterAffinityRule' { Set-ClusterAffinityRule @cim -Name $rule -RuleType DifferentNode }
    Step 'Add-ClusterGroupToAffinityRule' { Add-ClusterGroupToAffinityRule @cim -Name $rule -Groups $group, $group2 }
    Step 'Get-ClusterAffinityRule' { Expect { (Get-ClusterAffinityRule @cim -Name $rule).Groups -contains $group } 0 }
    Step 'Remove-ClusterGroupFromAffinityRule' { Remove-ClusterGroupFromAffinityRule @cim -Name $rule -Groups $group, $group2 }
    Step 'Remove-ClusterAffinityRule' { Remove-ClusterAffinityRule @cim -Name $rule -Confirm:$false }
    Step 'New-ClusterFaultDomain' { New-ClusterFaultDomain @cim -Name $site -FaultDomainType Site }
    Step 'Set-ClusterFaultDomain' { Set-ClusterFaultDomain @cim -Name $site -Location 'Lab' }
    Step 'Get-ClusterFaultDomain' { Expect { (Get-ClusterFaultDomain @cim -Name $site).Location -eq 'Lab' } 0 }
    Step 'Get-ClusterFaultDomainXML' { Expect { "$(Get-ClusterFaultDomainXML @cim)" -like "*$site*" } 0 }
    Step 'Set-ClusterFaultDomainXML' { Set-ClusterFaultDomainXML @cim -XML "$(Get-ClusterFaultDomainXML @cim)" }
    Step 'Remove-ClusterFaultDomain' { Remove-ClusterFaultDomain @cim -Name $site -Confirm:$false }
}

# Test-Role creates a role, waits until it is online, and removes it, which frees the address.
function Test-Role([string] $Suffix, [scriptblock] $Create) {
    $role = "$prefix-$Suffix"
    try {
        & $Create @{ Cluster = $Cluster; Name = $role; StaticAddress = $FreeAddress; Wait = 60 }
        Expect { (Get-ClusterGroup @on -Name $role).State -eq 'Online' }
    } finally {
        Tidy { Get-ClusterGroup @on | Where-Object { $_.Name -eq $role } | Remove-ClusterGroup -RemoveResources -Force }
    }
}

function Test-DisksAndRoles {
    Step 'Add-ClusterDisk' {
        $state.Disk = (Get-ClusterAvailableDisk @on | Select-Object -First 1 | Add-ClusterDisk).Name
        Expect { $state.Disk -and (Get-ClusterResource @on -Name $state.Disk).State -eq 'Online' }
    } @{ '-UseDisk' = $UseDisk.IsPresent }
    $disk, $address = @{ 'a disk' = $state.Disk }, @{ '-FreeAddress' = $FreeAddress }
    Step 'Suspend-ClusterResource' { Suspend-ClusterResource @on -Name $state.Disk -Force } $disk
    Step 'Resume-ClusterResource' { Resume-ClusterResource @on -Name $state.Disk } $disk
    Step 'Add-ClusterGenericApplicationRole' {
        Test-Role 'App' { param($common) Add-ClusterGenericApplicationRole @common -CommandLine '/bin/sleep' -Parameters '86400' }
    } $address
    Step 'Add-ClusterGenericScriptRole' {
        Test-Role 'Scr' { param($common) Add-ClusterGenericScriptRole @common -ScriptFilePath $ScriptPath }
    } ($address + @{ '-ScriptPath' = $ScriptPath })
    Step 'Add-ClusterGenericServiceRole' {
        Test-Role 'Svc' { param($common) Add-ClusterGenericServiceRole @common -ServiceName $ServiceName }
    } ($address + @{ '-ServiceName' = $ServiceName })
    Step 'Add-ClusterFileServerRole' {
        Test-Role 'FS' { param($common) Add-ClusterFileServerRole @common -Storage $state.Disk }
    } ($address + $disk)
    Step 'Update-ClusterNetworkNameResource' { Update-ClusterNetworkNameResource @on -Name 'Cluster Name' }
    Step 'Update-ClusterIPResource' {
        $network = Get-ClusterNetwork @on | Where-Object { "$($_.Role)" -in '3', 'ClusterAndClient' } | Select-Object -First 1
        Add-ClusterResource @on -Name "$prefix-IP" -Group $group2 -ResourceType 'IP Address' |
            Set-ClusterParameter -Multiple @{ EnableDhcp = 1; Network = $network.Name }
        Start-ClusterResource @on -Name "$prefix-IP" -Wait 60
        Update-ClusterIPResource @on -Name "$prefix-IP" -Renew
    } @{ '-Dhcp' = $Dhcp.IsPresent }
}

function Test-Removing {
    Step 'Remove-ClusterResource' { Remove-ClusterResource @on -Name $app -Force; Expect { (Get-ClusterResource @on).Name -notcontains $app } }
    Step 'Remove-ClusterGroup' { Remove-ClusterGroup @on -Name $group -RemoveResources -Force; Expect { (Get-ClusterGroup @on).Name -notcontains $group } }
}

function Test-Stopping {
    $last = $state.Nodes | Select-Object -Last 1
    $three = @{ 'three nodes' = $state.Nodes.Count -gt 2 }
    Step 'Stop-ClusterNode' { Stop-ClusterNode @on -Name $last -Confirm:$false; Expect { (Get-ClusterNode @on -Name $last).State -eq 'Down' } 120 } $three
    Step 'Start-ClusterNode' { Start-ClusterNode @on -Name $last; Expect { (Get-ClusterNode @on -Name $last).State -eq 'Up' } 120 } $three
    Step 'Stop-Cluster' { Stop-Cluster @on -Force } $three
    Step 'Start-Cluster' {
        Start-Cluster -Name $state.Nodes[0] # the cluster's own name is offline
        Expect { @(Get-ClusterNode @on | Where-Object { $_.State -eq 'Up' }).Count -eq $state.Nodes.Count } 120
    } $three
    $destroying = $three + @{ '-Destroy' = $Destroy.IsPresent }
    Step 'Remove-ClusterNode' { Remove-ClusterNode @on -Name $last -Force; Expect { (Get-ClusterNode @on).Name -notcontains $last } } $destroying
    Step 'Clear-ClusterNode' { Clear-ClusterNode -Name $last -Force } $destroying
    Step 'Remove-Cluster' { Remove-Cluster @on -Force } $destroying
}

function Remove-TestObjects {
    $own = { $_.Name -like "$prefix-*" }
    Tidy { Get-ClusterGroupSet @cim | Where-Object $own | ForEach-Object { Remove-ClusterGroupSet @cim -Name $_.Name -Confirm:$false } }
    Tidy { Get-ClusterAffinityRule @cim | Where-Object $own | ForEach-Object { Remove-ClusterAffinityRule @cim -Name $_.Name -Confirm:$false } }
    Tidy { Get-ClusterFaultDomain @cim | Where-Object $own | ForEach-Object { Remove-ClusterFaultDomain @cim -Name $_.Name -Confirm:$false } }
    Tidy { Get-ClusterGroup @on | Where-Object $own | Remove-ClusterGroup -RemoveResources -Force }
    Tidy { Get-ClusterResourceType @on | Where-Object $own | Remove-ClusterResourceType -Confirm:$false }
    if ($state.Disk) {
        Tidy { Get-ClusterResource @on | Where-Object { $_.Name -eq $state.Disk } | Stop-ClusterResource | Remove-ClusterResource -Force }
    }
}

function Write-Table {
    $lines = @(
        "PowerShell $($PSVersionTable.PSVersion), FailoverClusters $($module.Version), $([Environment]::OSVersion.VersionString)", '',
        '| cmdlet | result | detail |', '|---|---|---|'
    )
    $lines += $results | ForEach-Object { "| $($_.Cmdlet) | $($_.Result) | $($_.Detail -replace '[\s|]+', ' ') |" }
    $summary = ($results | Group-Object Result | ForEach-Object { "$($_.Count) $($_.Name)" }) -join ', '
    Set-Content -LiteralPath $Path -Value ($lines + '' + $summary) -Encoding UTF8
    Write-Host "$summary. The table is in $Path."
}

function Test-Changing {
    try {
        Test-Log
        Test-Settings
        Test-Building
        Test-Running
        Test-GroupSets
        Test-Placement
        Test-DisksAndRoles
        Test-Removing
    } finally {
        Remove-TestObjects
    }
    Test-Stopping
}

try {
    Test-Reading
    if ($ReadOnly) { Test-ExistingObjects } else { Test-Changing }
} finally {
    Write-Table
}
if ($results | Where-Object { $_.Result -eq 'FAIL' }) { exit 1 }
exit 0
