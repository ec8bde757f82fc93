package admin

import (
	"bytes"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/proptable"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// splitAddress replaces an Address such as 192.0.2.5/24 with the two properties that Windows has.
func splitAddress(kind string, list []proplist.Property) ([]proplist.Property, error) {
	for i, p := range list {
		text := registry.DecodeSZ(p.Values[0].Data)
		address, length, ok := proptable.SplitAddress(kind, p.Name, text)
		if !ok || p.Values[0].Syntax != proplist.SyntaxSZ {
			continue
		}
		if given := givenValue(list, length.Name); len(bytes.Trim(given, "\x00")) > 0 && !bytes.Equal(given, length.Values[0].Data) {
			return nil, refusef(win32.ErrInvalidParameter, "property %s contradicts the address %s: leave it out", length.Name, text)
		}
		split := slices.Clone(list)
		split[i] = proplist.One(p.Name, proplist.SyntaxSZ, registry.EncodeSZ(address))
		return overlay(split, []proplist.Property{length}), nil
	}
	return list, nil
}
