package manifest

import (
	"encoding/binary"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/timing"
	"clusd/opnums/proplist"
)

// clusterSettings is configured for the stored properties of the cluster. It always has the
// heartbeat properties, so that a difference shows numbers and a restore sets them. A cluster that
// stores none has the profile fast, which a reset would not bring back.
func clusterSettings(stored []bulk.Property) map[string]bulk.Property {
	kept := configured(stored, clusterScope, scope{})
	fast, _ := timing.Profile(timing.Fast) // the profile exists
	for _, h := range fast.Properties() {
		p := bulk.Property{Name: h.Name, Syntax: proplist.SyntaxDWord, Data: binary.LittleEndian.AppendUint32(nil, *h.Value)}
		if i := slices.IndexFunc(stored, func(s bulk.Property) bool { return propertyID(s) == propertyID(p) }); i >= 0 {
			p = stored[i]
		}
		kept[propertyID(p)] = p
	}
	return kept
}
