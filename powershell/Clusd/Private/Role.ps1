# Builds a role: a group with addresses, a network name, disks and at most one main resource.

# Returns the cluster networks with their Name, Subnet and whether they serve Clients.
function Get-ClusdSubnet {
    param([string] $Connection)
    foreach ($network in Get-ClusdObject network -Cluster $Connection) {
        $subnets = @(
            if ($network.Address) {
                $ones = -join ([ipaddress]::Parse($network.AddressMask).GetAddressBytes() | ForEach-Object { [Convert]::ToString($_, 2) }) -replace '0'
                "$($network.Address)/$($ones.Length)"
            }
            $addresses, $lengths = $network.IPv6Addresses, $network.IPv6PrefixLengths
            for ($i = 0; $addresses -and $i -lt $addresses.Count; $i++) { "$($addresses[$i])/$($lengths[$i])" }
        )
        foreach ($subnet in $subnets) {
            [pscustomobject] @{ Name = $network.Name; Subnet = [Net.IPNetwork]::Parse($subnet); Clients = [int] $network.Role -ge 2 }
        }
    }
}

# Returns the resource for ADDRESS or ADDRESS/PREFIX.
function ConvertTo-ClusdAddress {
    param([string] $Text, [object[]] $Subnets)
    $address, $prefix = $Text -split '/', 2
    $ip = $address -as [ipaddress]
    if (-not $ip -or ($ip.AddressFamily -eq 'InterNetwork' -and ("$ip" -ne $address -or $prefix -notmatch '^([12]?\d|3[0-2])?$' -and $prefix))) {
        throw (New-ClusdError "'$Text' is no address. Write it as 192.0.2.80 or 192.0.2.80/24.")
    }
    $network = $Subnets | Where-Object { $_.Subnet.Contains($ip) } | Select-Object -First 1
    if (-not $network -and -not $prefix) { throw (New-ClusdError "No cluster network contains $ip. Get-ClusterNetwork lists them.") }
    if (-not $prefix) { $prefix = $network.Subnet.PrefixLength }
    $settings = @("Address=$ip"; if ($network) { "Network=$($network.Name)" })
    if ($ip.AddressFamily -eq 'InterNetworkV6') {
        return @{ name = "IP Address $ip"; type = 'IPv6 Address'; settings = $settings + "PrefixLength=$prefix" }
    }
    $mask = foreach ($shift in 24, 16, 8, 0) { (0xffffffffL -shl (32 - $prefix) -shr $shift) -band 255 }
    @{ name = "IP Address $ip"; type = 'IP Address'; settings = $settings + "SubnetMask=$($mask -join '.')" }
}

function Get-ClusdRoleAddress {
    param([string] $Connection, [string] $Role, [string[]] $Static, [string[]] $Ignored)
    $subnets = @(Get-ClusdSubnet $Connection)
    if ($Static) { return $Static | ForEach-Object { ConvertTo-ClusdAddress $_ $subnets } }
    $usable = $subnets | Where-Object {
        $_.Clients -and $_.Subnet.BaseAddress.AddressFamily -eq 'InterNetwork' -and $_.Name -notin $Ignored -and "$($_.Subnet)" -notin $Ignored
    }
    if (-not $usable) { throw (New-ClusdError 'No network for clients is left for DHCP. Give -StaticAddress.') }
    foreach ($network in $usable) {
        @{ name = "$Role IP Address $($network.Subnet.BaseAddress)"; type = 'IP Address'; settings = 'EnableDhcp=1', "Network=$($network.Name)" }
    }
}

# Returns the first name such as DEMOGenApp or DEMOGenApp1 that no group has.
function Get-ClusdRoleName {
    param([psobject] $Target, [string] $GroupType)
    $suffix = @{ GenericApplication = 'GenApp'; GenericService = 'GenSvc'; GenericScript = 'GenScr' }[$GroupType] ?? 'Server'
    $stem = $Target.Name.Substring(0, [Math]::Min($Target.Name.Length, 7)) + $suffix # a network name has 15 characters
    $taken = @(Get-ClusdObject group -Cluster $Target.Connection | ForEach-Object { $_.Name })
    $free = $stem
    for ($i = 1; $free -in $taken; $i++) { $free = "$stem$i" }
    $free
}

# Is the body of a role cmdlet. It creates the group and its new resources in one transaction.
function Add-ClusdRole {
    param([Management.Automation.PSCmdlet] $Caller, [string] $GroupType, [string] $MainType, [string] $MainSetting)
    $bound = $Caller.MyInvocation.BoundParameters
    Invoke-ClusdStep $Caller {
        $target = Get-ClusdCluster $Caller
        $connection, $role = $target.Connection, ($bound['Name'] ?? (Get-ClusdRoleName $target $GroupType))
        $disks = @(foreach ($one in $bound['Storage']) { Get-ClusdObject resource $one $connection })
        foreach ($disk in $disks) {
            if ($disk.OwnerGroup.GroupType -ne 'AvailableStorage') {
                throw (New-ClusdError "'$disk' belongs to the group '$($disk.OwnerGroup)'. Name a disk of Available Storage.")
            }
        }
        $addresses = @(Get-ClusdRoleAddress $connection $role $bound['StaticAddress'] $bound['IgnoreNetwork'])
        $main = "$role $($MainType -replace '^Generic ')"
        $resources = $addresses + @(
            @{ name = $role; type = 'Network Name'; settings = "Name=$role", "DnsName=$role"; dependencies = , @($addresses.name) }
            if ($MainType) { @{ name = $main; type = $MainType; settings = @($MainSetting); dependencies = , @($role) } }
        )
        if (-not $Caller.ShouldProcess($role, 'Create the role')) { return }
        $objects = @(
            @{ class = 'group'; name = $role; groupType = [int] [ClusterGroupType] $GroupType }
            foreach ($resource in $resources) { $resource + @{ class = 'resource'; group = $role } }
        )
        $null = Invoke-ClusdRequest create @{ class = 'cluster'; objects = $objects } $connection
        try {
            foreach ($disk in $disks) {
                Invoke-ClusdVerb $disk regroup -Operands $role
                if ($MainType) { $null = Invoke-Clusctl 'dep', 'add', '--', $main, $disk.Name -Cluster $connection }
            }
            Invoke-ClusdOperation $Caller (New-ClusdObject group $connection $role) online
        } catch {
            throw (New-ClusdError "The role '$role' was created, but is not online: $($_.Exception.Message)" InvalidOperation)
        }
    }
}
