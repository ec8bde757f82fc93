if ($env:OS -eq 'Windows_NT') {
    throw "This module would hide Microsoft's FailoverClusters. Delete $PSScriptRoot, and import Clusd."
}
Import-Module (Join-Path $PSScriptRoot '../Clusd/Clusd.psd1')
Export-ModuleMember -Cmdlet *
