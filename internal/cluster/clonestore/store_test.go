package clonestore

import (
	"strings"
	"testing"

	"clusd/clusdb/registry"
)

// Clients can write anything to the list of instances. A node still has at most one, and no ID is a
// path.
func FuzzInstances(f *testing.F) {
	f.Add("1 g r\n2 g r role\n1 other other\n3 g\nx g r\n4 g ..\\r")
	f.Fuzz(func(t *testing.T, lines string) {
		var c Clone
		c.decode(registry.Value{Name: valInstances, Type: registry.TypeMultiSZ, Data: registry.EncodeMultiSZ(strings.Split(lines, "\n"))})
		for at, i := range c.Instances {
			if _, first := c.On(i.Node); first != at || i.Group == "" || i.Resource == "" || strings.Contains(i.Group+i.Resource+i.Role, `\`) {
				t.Errorf("instance %d is %+v", at, i)
			}
		}
	})
}
