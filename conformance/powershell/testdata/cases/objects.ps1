# The objects behave like other objects of .NET.
using namespace Microsoft.FailoverClusters.PowerShell
$group = Add-TestGroup Shop web | Start-ClusterGroup
$owner = $group.OwnerNode

$received = Start-Job { $using:group | Get-ClusterResource } | Receive-Job -Wait -AutoRemoveJob
Assert-Like ($received | Out-String) '*web*Online*Shop*Generic Application*'
Assert-Same ($received.State -eq 'Online') $true
Assert-Same ($received | Get-ClusterGroup).Id $group.Id
Assert-Same (@($group) * 8 | ForEach-Object -Parallel { "$($_.Name) $($_.State) $($_.OwnerNode.State) $($_ | Get-ClusterResource)" }) (@('Shop Online Up web') * 8)

$json = $group | ConvertTo-Json -Depth 20 -EnumsAsStrings | ConvertFrom-Json
Assert-Same ($json.Name, $json.State, $json.OwnerNode.Name) ('Shop', 'Online', $owner)
Assert-Same ($json.PSObject.Properties.Name -match '^(Kind|Connection|Row|Key)$') ''
$csv = $group | ConvertTo-Csv | ConvertFrom-Csv
Assert-Same ($csv.OwnerNode, $csv.Cluster, $csv.GroupType) ($owner, (Get-Cluster), 'Unknown')
Assert-Same (Get-ClusterGroup Shop | Add-Member State 7 -Force -PassThru).State 7
Assert-Same (Get-ClusterNetworkInterface | Group-Object Network)[0].Count 3
Assert-Same (Get-ClusterResource | Sort-Object OwnerGroup -Descending) 'web', 'Cluster Name'

$names = $group.AntiAffinityClassNames
$null = $names.Add('x')
$group.AntiAffinityClassNames = $names
$group.AntiAffinityClassNames += 'y,z'
Assert-Same (Get-ClusterGroup Shop).AntiAffinityClassNames 'x', 'y,z'
$group.AntiAffinityClassNames = ''
Assert-Same $group.AntiAffinityClassNames.Count 0
(Get-Cluster).DynamicQuorum = 0
Assert-Same (Get-Cluster).DynamicQuorumEnabled 0
(Get-Cluster).DynamicQuorum = 1

# Only Update reads the state and the owner again.
$moved = Move-ClusterGroup Shop
$group.Priority = 1000
Assert-Same ($group.Priority, $group.OwnerNode) (1000, $owner)
$group.Update()
Assert-Same $group.OwnerNode $moved.OwnerNode

# A change follows the object, and not its former name.
$moved.Name = 'Store'
$other = Add-ClusterGroup Shop
Assert-Same ($group | Stop-ClusterGroup | ForEach-Object { $_.Name, $_.State }) 'Store Offline'

# Piped parameters are stored together, and a secret survives being piped back.
$web = Get-ClusterResource web
$directory = [ClusterParameter]::new($web, 'CurrentDirectory', '/tmp')
Assert-Failure { $directory, [ClusterParameter]::new($web, 'Unknown', 1) | Set-ClusterParameter } '*no property Unknown*'
Assert-Same ($web | Get-ClusterParameter CurrentDirectory).Value ''
$directory, (New-Object ClusterParameter $web, Big, 7, UInt64) | Set-ClusterParameter -Create
Assert-Same ($web | Get-ClusterParameter Big, CurrentDirectory | ForEach-Object { $_.ParameterType, $_.Value }) 'UInt64 7 String /tmp'
$web | Set-ClusterParameter Environment.TOKEN (ConvertTo-SecureString s3cret -AsPlainText) -Create
$all = $web | Get-ClusterParameter
$all.Where({ $_.Name -eq 'Big' })[0].Value = 8
$all | Set-ClusterParameter
Assert-Same ($web | Get-ClusterParameter Big).Value 8
Assert-Like (clusctl resource show web) '*Token*(secret)*'

$group, $other | Remove-ClusterGroup -RemoveResources -Force
