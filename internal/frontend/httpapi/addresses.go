package httpapi

import (
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// resourceAddress is the schema ResourceAddress.
type resourceAddress struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"`
}

// listAddresses reads the addresses with the caller's rights. They are not in the state, because
// all callers share that, and the private properties of a resource can be closed to some.
func listAddresses(c *call) (any, error) {
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	list := []resourceAddress{}
	for r := range now.Resources.All() {
		if !registry.SameName(r.Type, "IP Address") && !registry.SameName(r.Type, "IPv6 Address") {
			continue
		}
		o, failed := c.Find(schema.ClassResource, r.ID)
		if failed != nil {
			return nil, failed
		}
		address, failed := c.AddressOf(o.Object)
		if failed != nil {
			return nil, failed
		}
		if address.IsValid() && !address.IsUnspecified() {
			list = append(list, resourceAddress{r.ID, r.Name, address.String()})
		}
	}
	return list, nil
}
