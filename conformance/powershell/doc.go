// Package powershell tests the PowerShell module in real PowerShell 7. It compares the cmdlets'
// signatures and types with tables of facts, and runs the cmdlets against three real nodes.
// It needs root. It proves nothing about Microsoft's own module.
package powershell
