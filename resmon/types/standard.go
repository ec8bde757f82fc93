package types

import (
	"math"
	"time"
)

const genericService = "Generic Service"

// Generic returns the types of this package.
func Generic() []Kind {
	kinds := []Kind{
		{Code: application{}, Info: WithHealthCheck(Info{Name: "Generic Application", Contained: true, Suspendable: true, Check: checkApplication, Properties: []Property{
			Must("CommandLine"), Text("CurrentDirectory"), YesNo("InteractWithDesktop"), YesNo("UseNetworkName"), List("Environment"),
		}})},
		{Code: service{}, Info: WithHealthCheck(Info{Name: genericService, Check: checkService, Properties: []Property{
			Must("ServiceName"), Text("StartupParameters"), YesNo("UseNetworkName"),
			{Name: AllowSuspend, Format: DWORD, Default: suspendIfSafe, Max: suspendIfSafe},
			workProperty, Shown(List(unitsProperty)), Shown(List(dependentsProperty)),
		}})},
		{Code: script{}, Info: Info{Name: "Generic Script", Check: checkScript, Properties: []Property{Must("ScriptFilepath"), YesNo(AllowSuspend), workProperty}}},
	}
	for i := range kinds {
		kinds[i].LooksAlive, kinds[i].IsAlive = DefaultLooksAlive, DefaultIsAlive
	}
	return kinds
}

// Default poll intervals, the same as for the built-in types of Windows.
const (
	DefaultLooksAlive = 5 * time.Second
	DefaultIsAlive    = time.Minute
)

// Text returns a property of the format SZ.
func Text(name string) Property { return Property{Name: name, Format: SZ, Default: ""} }

// Must returns a property of the format SZ that a resource needs in order to come online.
func Must(name string) Property {
	return Property{Name: name, Format: SZ, Default: "", Required: true}
}

// YesNo returns a property of the format DWORD that is 0 (the default) or 1.
func YesNo(name string) Property {
	return Property{Name: name, Format: DWORD, Default: uint32(0), Max: 1}
}

// Number returns a property of the format DWORD that may have any value.
func Number(name string, fallback uint32) Property {
	return Property{Name: name, Format: DWORD, Default: fallback, Max: math.MaxUint32}
}

// List returns a property of the format MULTI_SZ.
func List(name string) Property { return Property{Name: name, Format: MultiSZ, Default: []string(nil)} }

// Shown makes a property read-only: only the type sets it.
func Shown(p Property) Property { p.ReadOnly = true; return p }
