package claimindex

import (
	"maps"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/disks"
)

// Devices returns the device names in the private properties of resources of any type, by lower-case
// ID. The first call reads all resources. The caller must not modify the lists.
func (x *Index) Devices() (named map[string][]string, err error) {
	err = x.View(func(v *View) error {
		r := &reader{tx: v.tx}
		if v.devices == nil {
			v.devices = map[string][]string{}
			for _, id := range r.children(schema.KeyResources) {
				v.readDevices(r, id)
			}
		}
		if r.err != nil {
			v.devices = nil
		}
		named = maps.Clone(v.devices)
		return r.err
	})
	return named, err
}

// readDevices reads the device names of a resource again, if the index holds any.
func (c *content) readDevices(r *reader, id string) {
	if c.devices == nil {
		return
	}
	delete(c.devices, id)
	key := r.key(schema.KeyResources, id, schema.KeyParameters)
	if key == 0 {
		return
	}
	for v, err := range r.tx.Values(key) {
		if r.note(err); v.Type != registry.TypeSZ && v.Type != registry.TypeExpandSZ && v.Type != registry.TypeMultiSZ {
			continue
		}
		if names := disks.DeviceNames(strings.Join(registry.DecodeMultiSZ(v.Data), " ")); len(names) > 0 {
			c.devices[id] = append(c.devices[id], names...)
		}
	}
}
