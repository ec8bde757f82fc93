. $PSScriptRoot/../changes.ps1
function Get-StoredEntry($Sid) { Get-Stored cluster access list | Where-Object sid -eq $Sid | ForEach-Object { $_.access, $_.how } }
$guests, $ann, $unknown = 'S-1-5-32-546', 'S-1-5-21-1-2-3-1104', 'S-1-5-21-1-2-3-9'
$before = clusctl cluster access list

# This stands in for a domain.
Set-Content wbinfo @"
#!/bin/sh
case "`$*" in
'--name-to-sid=CORP\ann lee') echo '$ann SID_USER (1)' ;;
--sid-to-name=$ann) printf '%s\n' 'CORP\ann lee 1' ;;
*) exit 1 ;;
esac
"@
chmod +x wbinfo
$env:PATH = "${PWD}:$env:PATH"

Grant-ClusterAccess BUILTIN\Guests, $unknown
Get-Cluster | Grant-ClusterAccess -User 'CORP\ann lee' -Full
Assert-Same (Get-StoredEntry $guests) 'read allowed'
Assert-Same (Get-StoredEntry $ann) 'full allowed'
Assert-WhatIf {
    Grant-ClusterAccess Guests -Full
    Block-ClusterAccess Guests
    Remove-ClusterAccess Guests
    Get-ClusterAccess Guests | Remove-ClusterAccess
}
Block-ClusterAccess guests
Assert-Same (Get-StoredEntry $guests) 'full blocked'
Assert-Like (Get-ClusterAccess $guests | Out-String) '*BUILTIN\Guests*Deny*Full*'
Assert-Same (Get-ClusterAccess | Where-Object IdentityReference -eq 'corp\ann lee').AccessControlType Allow
Assert-Same (Get-ClusterAccess $unknown).ClusterRights Read
Assert-Same (Get-ClusterAccess CORP\* | ConvertTo-Json -Depth 3 | ConvertFrom-Json).IdentityReference.Value 'CORP\ann lee'

Assert-Failure { Grant-ClusterAccess $Hostile } '*give its SID*'
Assert-Failure { Grant-ClusterAccess Guests -Full -ReadOnly } 'Give either*'
Assert-Failure { Remove-ClusterAccess } 'Either give*'
Assert-Failure { Get-Cluster | Remove-ClusterAccess } 'Either give*'
Assert-Failure { Remove-ClusterAccess * } '*give its SID*'

Remove-ClusterAccess 'CORP\ann lee'
Get-ClusterAccess Guests, $unknown | Copy-AsJob | Remove-ClusterAccess
Assert-Same (clusctl cluster access list) $before
