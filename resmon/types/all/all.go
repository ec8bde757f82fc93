// Package all combines the families of resource types. It is the only package that imports all of
// them.
package all

import (
	"slices"

	disk "clusd/internal/workload/drbd/agent"
	database "clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
	"clusd/resmon/types/connectivity"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/plugin"
	"clusd/resmon/types/stonith"
	"clusd/resmon/types/storage"
)

// Folders are the directories that hold types not shipped with clusd. An empty path is skipped.
type Folders struct {
	OCF    string // OCF agents, as PROVIDER/NAME
	Plugin string // third-party plugins
	Fence  string // fence agents, as fence_NAME
}

// Standard returns the default directories.
func Standard() Folders {
	return Folders{OCF: "/usr/lib/ocf/resource.d", Plugin: "/usr/lib/clusd/types", Fence: stonith.DefaultFolder}
}

// Caches for the self-descriptions of OCF agents and plugins. All nodes on a machine share them,
// and they may be deleted at any time.
const (
	ocfCache    = "/var/cache/clusd/ocf"
	pluginCache = "/var/cache/clusd/types"
)

// New returns the types of this node, for clusd and for each of its resource hosts.
func New(f Folders) (*types.Registry, error) {
	var families []types.Family
	if f.OCF != "" {
		families = append(families, ocf.Folder(f.OCF, ocfCache))
	} else {
		families = append(families, ocf.Roles{})
	}
	if f.Fence != "" {
		families = append(families, stonith.Folder(f.Fence))
	}
	if f.Plugin != "" {
		families = append(families, plugin.Folder(f.Plugin, pluginCache))
	}
	return types.NewRegistry(slices.Concat(
		types.Generic(),
		address.Kinds(),
		storage.Kinds(),
		[]types.Kind{connectivity.Kind(), database.Kind(), disk.Kind()},
	), families...)
}
