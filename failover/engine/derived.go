package engine

import (
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// DerivedAddress returns the values that an address resource uses for its unset properties.
func DerivedAddress(have types.Properties, networks []types.Network) types.Properties {
	return address.Derived(types.Resource{Properties: have, Networks: networks})
}
