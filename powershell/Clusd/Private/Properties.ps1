# The properties of the objects. They are read on first use, and an assignment changes the cluster.

$script:Enums = @{ 'group GroupType' = [ClusterGroupType]; 'network Role' = [ClusterNetworkRole]; 'node NodeDrainStatus' = [ClusterNodeDrainStatus] }
$script:States = @{
    node = [ClusterNodeState]; group = [ClusterGroupState]; resource = [ClusterResourceState]
    network = [ClusterNetworkState]; 'interface' = [ClusterNetInterfaceState]
}

# PowerShell hides the errors of a getter, so this warns.
function Get-ClusdField {
    param([psobject] $Object, [string] $Key)
    try { $Object.Field($Key) } catch { Write-Warning "A property could not be read: $($_.Exception.Message)"; throw }
}

# Converts a property of "clusctl module get" to the type that it has on Windows.
function ConvertFrom-ClusdValue {
    param([psobject] $Property)
    $value = $Property.value
    switch ($Property.type) {
        'list' { return , [string[]] $value }
        { $_ -in 'binary', 'security' } { return , [Convert]::FromHexString($value) }
        { $value -eq '' -and $value -is [string] } { return $value }
        'dword' { return [uint32] $value }
        'word' { return [uint16] $value }
        'long' { return [int] $value }
        'qword' { return [uint64] $value }
        'time' { return $value -eq 'never' ? [datetime]::FromFileTimeUtc(0) : ([datetime] $value).ToUniversalTime() }
    }
    $value
}

# Converts a value to a setting of "clusctl module set". Its type matters only for a new property.
function ConvertTo-ClusdSetting {
    param([string] $Name, [object] $Value)
    if ($Value -is [pscredential]) { $Value = $Value.Password }
    $setting = if ($Value -is [securestring]) {
        if ($Value.Length -eq 0) { throw (New-ClusdError "The secret $Name is empty. To remove it, use Set-ClusterParameter -Delete.") }
        @{ type = 'secret'; secret = $true; text = ConvertFrom-SecureString $Value -AsPlainText }
    } elseif ($Value -is [byte[]]) {
        @{ type = 'binary'; text = [Convert]::ToHexString($Value) }
    } elseif ($Value -is [Collections.IList]) {
        @{ type = 'list'; list = [string[]] @($Value) }
    } elseif ($Value -is [bool] -or $Value -is [enum]) {
        @{ type = 'dword'; text = "$([int] $Value)" }
    } elseif ($Value -is [datetime]) {
        @{ type = 'time'; text = $Value.ToUniversalTime().ToString('s') + 'Z' }
    } elseif ($Value -is [int] -or $Value -is [uint32]) {
        @{ type = $Value -lt 0 ? 'long' : 'dword'; text = "$Value" }
    } else {
        @{ type = ($Value -is [long] -or $Value -is [uint64]) ? 'qword' : 'string'; text = "$Value" }
    }
    $setting + @{ name = $Name }
}

# Stores settings, all or none.
function Set-ClusdSetting {
    param([psobject] $Object, [hashtable[]] $Settings)
    $later = Invoke-ClusdRequest set @{ class = $Object.Kind; name = $Object.Name; properties = $Settings } $Object.Connection
    $Object.Row.PSObject.Properties.Remove('properties')
    if ($later) { Write-Warning "The properties of '$Object' are stored. Some take effect only when it next comes online." }
}

function Get-ClusdProperty {
    param([psobject] $Object, [string] $Name)
    foreach ($property in Get-ClusdField $Object properties) {
        if ($property.private -or $property.name -ne $Name) { continue }
        $enum = $script:Enums["$($Object.Kind) $Name"]
        if ($enum) { return [enum]::ToObject($enum, $property.value) }
        return ConvertFrom-ClusdValue $property
    }
}

# Sets common properties, all or none.
function Set-ClusdProperty {
    param([psobject] $Object, [hashtable] $Values)
    $settings = foreach ($entry in $Values.GetEnumerator()) {
        $value, $enum = $entry.Value, $script:Enums["$($Object.Kind) $($entry.Key)"]
        if ($enum -and $value -is [string]) { $value = [enum]::Parse($enum, $value, $true) }
        $setting = ConvertTo-ClusdSetting $entry.Key $value
        $setting.Remove('type')
        $setting
    }
    Set-ClusdSetting $Object $settings
}

function Rename-ClusdObject {
    param([psobject] $Object, [string] $Name)
    if ($Object.Kind -eq 'cluster') {
        $note = Invoke-Clusctl 'cluster', 'rename', '--', $Name -Cluster $Object.Connection -Text
        if ($note) { Write-Warning $note.Trim() }
    } else {
        Invoke-ClusdVerb $Object rename -Operands $Name
    }
    $Object.Row = [pscustomobject] @{ name = $Name }
}

# Returns the properties that are no common property of that name: a getter, or a getter and a
# setter. They use the parameters of Read-ClusdMember and Write-ClusdMember.
function Get-ClusdAccessor {
    param([string] $Kind)
    $all = @{ Name = { $Object.Row.name } }
    if ($Kind -in 'group', 'resource', 'network') { $all.Name = $all.Name, { Rename-ClusdObject $Object $Value } }
    if ($Kind -ne 'type') { $all.Id = { Get-ClusdField $Object id } }
    if ($Kind -ne 'cluster') { $all.Cluster = { New-ClusdObject cluster $Object.Connection } }
    if ($script:States[$Kind]) { $all.State = { ((Get-ClusdField $Object state) -as $script:States[$Object.Kind]) ?? (-1 -as $script:States[$Object.Kind]) } }
    switch ($Kind) {
        cluster {
            $all.Name = { Get-ClusdField $Object name }, { Rename-ClusdObject $Object $Value }
            $all.Domain = { Get-ClusdField $Object domain }
        }
        node { $all.DrainStatus = { Get-ClusdProperty $Object NodeDrainStatus } }
        group {
            $all.OwnerNode = { New-ClusdObject node $Object.Connection (Get-ClusdField $Object owner) }
            $all.IsCoreGroup = { Get-ClusdField $Object core }
        }
        resource {
            $all.OwnerNode = { New-ClusdObject node $Object.Connection (Get-ClusdField $Object node) }
            $all.OwnerGroup = { New-ClusdObject group $Object.Connection (Get-ClusdField $Object group) }
            $all.ResourceType = { New-ClusdObject type $Object.Connection (Get-ClusdField $Object type) }
            $all.IsCoreResource = { Get-ClusdField $Object core }
            $all.MaintenanceMode = { (Invoke-Clusctl 'resource', 'maintenance', '--', $Object.Name -Cluster $Object.Connection).maintenance }
        }
        'type' { $all.DisplayName = { $Object.Row.PSObject.Properties['displayName']?.Value ?? (Get-ClusdProperty $Object Name) }, { Set-ClusdProperty $Object @{ Name = $Value }; $Object.Update() } }
        interface {
            $all.Node = { New-ClusdObject node $Object.Connection (Get-ClusdProperty $Object Node) }
            $all.Network = { New-ClusdObject network $Object.Connection (Get-ClusdProperty $Object Network) }
        }
    }
    $all
}

$script:Accessors = @{}

function Read-ClusdMember {
    param([psobject] $Object, [string] $Name)
    $get, $null = $script:Accessors[$Object.Kind][$Name]
    if ($get) { & $get } else { Get-ClusdProperty $Object $Name }
}

function Write-ClusdMember {
    param([psobject] $Object, [string] $Name, [object] $Value)
    $get, $set = $script:Accessors[$Object.Kind][$Name]
    if ($get -and -not $set) { throw (New-ClusdError "$Name is read-only.") }
    if ($set) { & $set } else { Set-ClusdProperty $Object @{ $Name = $Value } }
}

# Type data runs outside the module, so each property only calls a method of its object.
function Register-ClusdProperty {
    $common = Import-PowerShellDataFile (Join-Path $PSScriptRoot 'CommonProperties.psd1')
    foreach ($kind in $script:Classes.Keys) {
        $data = [Management.Automation.Runspaces.TypeData]::new($script:Classes[$kind].FullName)
        $script:Accessors[$kind] = Get-ClusdAccessor $kind
        foreach ($name in @($script:Accessors[$kind].Keys) + (-split $common[$kind]) | Sort-Object -Unique) {
            $get = [scriptblock]::Create($name -eq 'Name' -and $kind -ne 'cluster' ? '$this.Row.name' : ", `$this.Read('$name')")
            $set = [scriptblock]::Create("`$this.Write('$name', `$args[0])")
            $data.Members[$name] = [Management.Automation.Runspaces.ScriptPropertyData]::new($name, $get, $set)
        }
        Update-TypeData -TypeData $data -Force -WhatIf:$false -Confirm:$false
    }
}

function Unregister-ClusdProperty {
    foreach ($class in $script:Classes.Values) { Remove-TypeData $class.FullName -ErrorAction Ignore -WhatIf:$false -Confirm:$false }
}

# Returns the current private properties of an object.
function Get-ClusdParameter {
    param([psobject] $Object)
    Assert-ClusdObject $Object
    $Object.Update()
    $types = @{
        string = 'String'; expand = 'ExpandString'; expanded = 'ExpandedString'; list = 'StringCollection'; dword = 'UInt32'; long = 'Int32'
        word = 'UInt16'; qword = 'UInt64'; qlong = 'Int64'; time = 'DateTime'; binary = 'ByteArray'; security = 'ByteArray'
    }
    foreach ($property in $Object.Row.properties) {
        if (-not $property.private) { continue }
        [pscustomobject] @{
            PSTypeName = 'ClusterParameter'; ClusterObject = $Object; Name = $property.name; IsReadOnly = $property.readOnly
            Type = $types[$property.type] ?? 'Unknown'; Value = ConvertFrom-ClusdValue $property
        }
    }
}
