# Compares the types and the objects of the module with types.tsv.
Import-Module FailoverClusters
$group = Add-TestGroup Typed typed
Set-ClusterOwnerNode -Group Typed -Owners (Get-ClusterNode)
$listed = @(Get-ClusterNode; Get-ClusterGroup; Get-ClusterResource; Get-ClusterResourceType; Get-ClusterNetwork; Get-ClusterNetworkInterface)
$objects = $listed + @(
    Get-Cluster; $group; Get-ClusterResource typed; Get-ClusterResource | Get-ClusterParameter
    Get-ClusterResourceDependency typed; $group | Get-ClusterOwnerNode; Get-ClusterAccess; Test-Cluster -List
)

$differences = foreach ($line in (Get-Content $PSScriptRoot/../types.tsv) -notlike '#*') {
    $name, $kind, $members = $line -split "`t"
    $type = ($name.Contains('.') ? $name : "Microsoft.FailoverClusters.PowerShell.$name") -as [type]
    if (-not $type) { "$name is missing"; continue }
    if ($kind -ne 'class') {
        Assert-Same ([enum]::GetValues($type).ForEach({ "$_=$($_.value__)" })) $members
        Assert-Same $type.IsDefined([FlagsAttribute], $false) ($kind -eq 'flags')
        continue
    }
    $instances = $objects.Where({ $_ -is $type })
    foreach ($member in (-split $members) -ne '') {
        $property, $want = $member -split '='
        $got = $type.GetProperty($property).PropertyType.Name
        if ($got -ne $want) { "$name.$property is $got" }
        if ($instances.Where({ $null -eq $_.$property })) { "$name.$property is null" }
    }
}
Assert-Same $differences @(
    'ClusterAccessRule.IdentityReference is ClusterIdentity' # .NET has its own only on Windows
    'ClusterNetworkInterface.Node is PSObject' # it wraps a string, as the next line checks
    'ClusterVMMonitoredItem is missing'        # it belongs to Hyper-V
)
Assert-Same ((Get-ClusterNetworkInterface)[0].Node -is [string]) $true

# A missing value reads as 0, so each number is compared with what clusctl shows.
foreach ($pair in @('cluster', (Get-Cluster)), @('node', $listed[0]), @('group', (Get-ClusterGroup Type[d])), @('resource', (Get-ClusterResource type[d]))) {
    $noun, $object = $pair
    $shown = clusctl $noun show @(if ($noun -ne 'cluster') { $object.Name }) -o json | ConvertFrom-Json
    $numbers = $shown.Where({ $_.type -in 'dword', 'qword' -and $_.note -notlike '*private*' })
    Assert-Same ($numbers.Count -gt 9) $true
    foreach ($row in $numbers) { Assert-Same "$($row.property) $([uint64] $object.($row.property))" "$($row.property) $($row.value)" }
}

# A list and a single read take different calls, and must agree.
$ip = $group | Add-ClusterResource typed-ip -Type 'IP Address'
$null = $group | Add-ClusterResource typed-disk -Type 'Physical Disk'
$null = Suspend-ClusterResource typed
Assert-Same (Get-ClusterResource typed* | ConvertTo-Csv) ($group | Get-ClusterResource | ConvertTo-Csv)
Assert-Same (Get-ClusterGroup Type[d] | ConvertTo-Csv) (Get-ClusterGroup Typed | ConvertTo-Csv)
Assert-Same (Get-ClusterResource | Where-Object IsStorageClassResource) typed-disk
Assert-Same (Get-ClusterResource | Where-Object MaintenanceMode) typed
Assert-Same (Get-ClusterResource | Where-Object IsCoreResource) 'Cluster Name'
Assert-Same (Get-ClusterGroup | Where-Object IsCoreGroup) 'Available Storage', 'Cluster Group'
Assert-Same $ip.IsNetworkClassResource $true
Assert-Same (Get-ClusterNode | Where-Object StatusInformation -EQ Normal).Count 3
$null = Resume-ClusterResource typed
$group | Remove-ClusterGroup -RemoveResources -Force
