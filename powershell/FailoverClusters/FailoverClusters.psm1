if ($env:OS -eq 'Windows_NT') {
    throw "This module would hide Microsoft's FailoverClusters. Delete $PSScriptRoot, and import Clusd."
}
# Get-Help would not find the help through a nested module Clusd.
. "$PSScriptRoot/../Clusd/Import-Cmdlets.ps1"
