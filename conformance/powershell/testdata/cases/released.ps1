# What scripts for the module of 0.3.0 may rely on.
Set-StrictMode -Version Latest
$group = Add-TestGroup Shop web
$web = Get-ClusterResource web

function Get-Name([PSTypeName('ClusterGroup')] $Group) { $Group.Name }
Assert-Same (Get-Name $web.OwnerGroup) Shop
Assert-Same $group.GetType().Name ClusterGroup
$parameter = $web | Get-ClusterParameter CommandLine
Assert-Same ($parameter.Type, ($parameter.PSTypeNames -contains 'ClusterParameter')) 'String True'
$parameter | Set-ClusterParameter -Value '/bin/sleep 86399'
Assert-Same ($web | Get-ClusterParameter CommandLine).Value '/bin/sleep 86399'

$group.Priority = 'high'
Assert-Same $group.Priority 3000
$group.Priority = 'default'
Assert-Same $group.Priority 2000
Assert-Failure { $group.Priority = $null } '*'
$web.SeparateMonitor = '0'
Assert-Same ($web.SeparateMonitor -eq 0) $true
$group.AntiAffinityClassNames = 'one', 'two'
Assert-Same $group.AntiAffinityClassNames.Length 2

$node = (Get-ClusterNode)[0]
Assert-Same ($node.NodeDrainStatus, ($node.StatusInformation -eq 0), (Get-Cluster).DynamicQuorumEnabled, $web.Type) 'NotInitiated True 1 Generic Application'
$interface = @($node | Get-ClusterNetworkInterface)[0]
Assert-Same ($interface.Node.Name, $interface.Node.State, ($interface.Node | Get-ClusterNode)) ($node, 'Up', $node)
Assert-Same (Get-ClusterNetwork -Cluster '') (Get-ClusterNetwork -Cluster (Get-Cluster))

Assert-Same $(try { Get-ClusterGroup Nothing } catch [ComponentModel.Win32Exception] { $_.FullyQualifiedErrorId.Split(',')[0] }) ClusdObjectNotFound
Assert-Same $(try { Stop-ClusterGroup } catch { $_.Exception -is [InvalidOperationException] }) $true

# A cmdlet updates the object that it was given, and a linked object is read when it is used.
$null = $group | Start-ClusterGroup
Assert-Same ($group.State, $web.State, $web.OwnerGroup.State) 'Online Offline Online'
Remove-ClusterGroup Shop -RemoveResources -Confirm:$false
