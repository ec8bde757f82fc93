# Affinity rules and fault domains.
. $PSScriptRoot/../changes.ps1
function Get-StoredRule { Get-Stored affinity list | ForEach-Object { "$($_.name) $($_.type) $($_.enabled) $($_.soft) $($_.groups)" } }
function Get-StoredDomain($Name) { Get-Stored faultdomain list | Where-Object name -eq $Name }
$groups = Add-ClusterGroup One, $Hostile
$flat = Get-ClusterFaultDomainXML

$rule = New-ClusterAffinityRule $Hostile -RuleType SameNode -Cluster (Get-Cluster).Name
$rule | Add-ClusterGroupToAffinityRule -Groups $groups
Assert-Same (Get-StoredRule) "$Hostile SameNode True False One $Hostile"
Set-ClusterAffinityRule $Hostile -Enabled $false
$rule | Copy-AsJob | Set-ClusterAffinityRule -RuleType DifferentNode -SoftAntiAffinity 1
Remove-ClusterGroupFromAffinityRule $Hostile $Hostile -CimSession (Get-Cluster)
Assert-Same (Get-StoredRule) "$Hostile DifferentNode False True One"
Assert-Like (Get-ClusterAffinityRule | ConvertTo-Json -Compress) '*"RuleType":4,"Groups":?"One"?,"Enabled":0,"SoftAntiAffinity":1*'
Assert-Failure { Set-ClusterAffinityRule -Enabled 1 } 'Either name*'
Assert-Failure { New-ClusterAffinityRule Other } '*needs one of the types*'

$site = New-ClusterFaultDomain -Name $Hostile -Type Site -Location $Hostile
$rack = New-ClusterFaultDomain -Name Rack1 -Type Rack -FaultDomain $Hostile -Description Left
Assert-Same ($rack.Type, $rack.ParentName, $rack.ParentId) "Rack $Hostile $($site.Id)"
Assert-WhatIf {
    New-ClusterAffinityRule Other -RuleType SameNode
    $rule | Set-ClusterAffinityRule -Enabled 1
    $rule | Add-ClusterGroupToAffinityRule -Groups $Hostile
    $rule | Remove-ClusterGroupFromAffinityRule -Groups One
    $rule | Remove-ClusterAffinityRule
    New-ClusterFaultDomain -Name Other -Type Site
    Set-ClusterFaultDomain NODE1 -Parent Rack1
    Remove-ClusterFaultDomain Rack1
    Set-ClusterFaultDomainXML $flat
}
Assert-Failure { $site | Remove-ClusterAffinityRule -Confirm:$false } '*is no affinity rule*'
Remove-ClusterAffinityRule Nothing, $Hostile -ErrorAction SilentlyContinue -ErrorVariable failures
Assert-Same $failures.CategoryInfo.Category ObjectNotFound
Assert-Same (Get-StoredRule) ''

Get-ClusterNode | Set-ClusterFaultDomain -Parent Rack1
Set-ClusterFaultDomain NODE3 -Parent $null
Assert-Same (Set-ClusterFaultDomain -Id $rack.Id -NewName Rack2 -PassThru).ChildrenNames 'NODE1 NODE2'
$rack | Set-ClusterFaultDomain -Location Cellar # it still has the old name
Assert-Same (Get-StoredDomain Rack2 | ForEach-Object { $_.parent, $_.description, $_.location }) "$Hostile Left Cellar"
Assert-Same (Get-ClusterFaultDomain -Type Site, Rack | ForEach-Object -Parallel { $_.Name } -ThrottleLimit 1) "$Hostile Rack2"
Assert-Same (Get-ClusterNode NODE1 | Get-ClusterFaultDomain).ParentName Rack2
Assert-Failure { $rack | Remove-ClusterFaultDomain -Confirm:$false } '*still contains*'

$tree = clusctl faultdomain export
Assert-Same ([xml] (Get-ClusterFaultDomainXML)).Topology.Site.Location $Hostile
(Get-ClusterFaultDomainXML) -replace "`n", "`r`n`r`n" | Out-File sites.xml -Encoding unicode
foreach ($import in @(
        { Get-Content sites.xml | Set-ClusterFaultDomainXML }
        { Set-ClusterFaultDomainXML -XML (Get-Content sites.xml) }
        { Set-ClusterFaultDomainXML -XML (Get-Content sites.xml -Raw) }
        { [xml] (Get-Content sites.xml) | Set-ClusterFaultDomainXML }
    )) {
    Set-ClusterFaultDomainXML $flat
    Assert-Same (Get-StoredDomain Rack2).name ''
    & $import
    Assert-Same (clusctl faultdomain export) $tree
}
$tree | Out-File sites.xml -Encoding latin1
Assert-Failure { Get-Content sites.xml | Set-ClusterFaultDomainXML } '*-Encoding*'
Assert-Failure { @() | Set-ClusterFaultDomainXML } '*Topology is missing*'
Assert-Failure { '<Topology>', '<Room/>' | Set-ClusterFaultDomainXML } '*line 2*'

Get-ClusterFaultDomain -Type Node | Set-ClusterFaultDomain -Parent ''
Remove-ClusterFaultDomain Rack2, $Hostile
Assert-Same (Get-Stored faultdomain list).name 'NODE1 NODE2 NODE3'
$groups | Remove-ClusterGroup -Force
