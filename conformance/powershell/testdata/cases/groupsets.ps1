. $PSScriptRoot/../changes.ps1
function Get-StoredSet($Name) { Get-Stored groupset list | Where-Object name -eq $Name | ForEach-Object { "$($_.groups)|$($_.dependsOn)" } }
$groups = Add-ClusterGroup Data, Front, Spare

$first = New-ClusterGroupSet $Hostile -Group Data
Assert-Same ($first.Name, $first.StartupDelayTrigger, $first.StartupDelay, $first.IsGlobal) "$Hostile Delay 20 False"
$null = New-ClusterGroupSet Second -Group Front -Providers $Hostile -CimSession (Get-Cluster).Name
Assert-Same (Get-StoredSet Second) "Front|$Hostile"
Assert-Failure { New-ClusterGroupSet Second } '*Second*'
Assert-Failure { New-ClusterGroupSet Third -Group Spare, Nothing } '*Nothing*'
Assert-Same (Get-StoredSet Third) ''

clusctl group depend Spare --set Second
Assert-Same (Get-ClusterGroupSetDependency -Provider $Hostile) Second
Assert-Same (Get-ClusterGroupSetDependency -Name second) $Hostile
Assert-Same (Get-ClusterGroupSetDependency -ContainedGroup data) $Hostile
Assert-Same (Get-ClusterGroupSetDependency -DependentGroup Spare) Second
Assert-Same (Get-ClusterGroupSetDependency -DependentGroup Data) ''
clusctl group depend Spare --set -

Assert-WhatIf {
    New-ClusterGroupSet Third
    Set-ClusterGroupSet Second -Delay 3 -PassThru
    Add-ClusterGroupToSet Second Spare
    Remove-ClusterGroupFromSet Second Front
    Remove-ClusterGroupSetDependency Second $Hostile
    Remove-ClusterGroupSet Second
}
Assert-Same (Remove-ClusterGroupSetDependency Second $Hostile) ''
Assert-WhatIf { Add-ClusterGroupSetDependency Second $Hostile }
Assert-Same (Add-ClusterGroupToSet Second Spare -PassThru).GroupNames 'Front Spare'
Assert-Same (Get-StoredSet Second) 'Front,Spare|'
Assert-Failure { $first | Add-ClusterGroupToSet -Group Spare } '*Second*'
Remove-ClusterGroupFromSet -Set Second -Group Spare
Get-ClusterGroupSet Sec* | Add-ClusterGroupSetDependency -Provider $Hostile
Assert-Same (Get-StoredSet Second) "Front|$Hostile"
Assert-Failure { $first | Remove-ClusterGroupSet -Confirm:$false } '*depends on*'

# A stored ReadyCount overrides StartupCount.
clusctl groupset set Second ReadyCount=5
Assert-Same (Get-ClusterGroupSet Second).StartupCount 5
Set-ClusterGroupSet Second -StartupSetting Online -Count 2 -Delay 7
Assert-Like ((clusctl groupset show Second) -replace ' +dword +', ' ') '*ReadyCount 2 *StartupCount 2 *StartupDelay 7 *StartupSetting 2*'
Assert-Same (Get-ClusterGroupSet Second | ConvertTo-Json | ConvertFrom-Json).ProviderNames $Hostile
$first | Set-ClusterGroupSet -IsGlobal $true
Assert-Same (Get-ClusterGroupSet -IsGlobal $true) $Hostile

Assert-Failure { Remove-ClusterGroupSet -Confirm:$false } 'Either name*'
Assert-Failure { Remove-ClusterGroupSet * -Confirm:$false } 'There is no group set*'
Assert-Failure { Remove-ClusterGroupSet Second -Confirm } '*NonInteractive*'
Assert-Failure { Get-ClusterGroupSet -AsJob } '*Start-Job*'
@() | Remove-ClusterGroupSet -Confirm:$false

$copy = Start-Job { Get-ClusterGroupSet Second } | Receive-Job -Wait -AutoRemoveJob
Assert-Like ($copy | Out-String) '*{Front}*Online*'
$foreign = $first | Copy-AsJob
$foreign.ClusterId = "$(New-Guid)"
Assert-Failure { $foreign | Set-ClusterGroupSet -Delay 1 } '*another cluster*'
Assert-Same ($copy, $first | Remove-ClusterGroupSet -PassThru) "Second $Hostile"
Assert-Same (Get-Stored groupset list).name ''
$groups | Remove-ClusterGroup -Force
