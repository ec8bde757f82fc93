package admin

import (
	"fmt"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
)

func (diskRules) createdWith(clone string, r *entry) bool {
	return registry.SameName(r.kind, TypePhysicalDisk) && registry.SameName(r.name, drbd.MountName(clone))
}

func (diskRules) removeCommand() string { return "clusctl disk rm" }

func (diskRules) keptData(tx *registry.Tx, c *clonestore.Clone) ([]string, error) {
	l, _, err := readLayout(tx, c.Name, nil)
	if err != nil {
		return nil, err
	}
	return []string{
		fmt.Sprintf("The data stays on %s.", strings.Join(l.devices(), " and ")),
		"The cluster forgets which copy is behind, if one is.",
	}, nil
}
