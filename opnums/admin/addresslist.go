package admin

import (
	"errors"
	"net/netip"

	"clusd/clusdb/registry"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// AddressOf returns the property Address of a resource. The result is invalid if the resource has
// none, or if the caller may not read it.
func (s *Session) AddressOf(resource Object) (address netip.Addr, err error) {
	if err = s.requireRead(resource); err != nil {
		return address, err
	}
	list, err := s.AllProperties(resource, property.Private)
	if errors.Is(err, win32.ErrAccessDenied) {
		return address, nil
	}
	for _, p := range list {
		if registry.SameName(p.Name, "Address") {
			address, _ = netip.ParseAddr(registry.DecodeSZ(p.Values[0].Data)) // other text is no address
		}
	}
	return address, err
}
