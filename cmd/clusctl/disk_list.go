package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	naming "clusd/internal/api/names"
	"clusd/internal/api/removal"
	"clusd/internal/api/restypes"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

const diskRemoveHelp = `Stop a replicated disk or a Physical Disk, and delete it from the cluster.

A replicated disk goes with its primary role, the Physical Disk NAME-disk, and the group NAME-primary unless that has other resources.`

// usedDisk is a replicated disk or a Physical Disk, in JSON and YAML.
type usedDisk struct {
	Name       string `json:"name"`
	Type       string `json:"type"`
	State      string `json:"state"`
	Node       string `json:"node"`
	Group      string `json:"group"`
	Device     string `json:"device"`     // of a Physical Disk
	MountPoint string `json:"mountPoint"` // likewise
}

func (a *app) diskObjectCommands() []*cobra.Command {
	return []*cobra.Command{
		a.shows(&cobra.Command{
			Use: "show NAME", Short: "Show a replicated disk with its copies, or a Physical Disk", Args: takes("NAME"), ValidArgsFunction: a.completeClone,
		}, showDisk),
		a.removes(removal.Disk, &cobra.Command{
			Short: "Stop a disk and delete it from the cluster; its data stays", Long: diskRemoveHelp, ValidArgsFunction: a.completeClone,
		}),
	}
}

func replicatedDisks(c *client.Client) ([]clones.Clone, error) {
	list, err := ops.Clones(c)
	return slices.DeleteFunc(list, func(k clones.Clone) bool { return !restypes.Find(k.Type).ReplicatesDisk }), err
}

func listUsedDisks(c *client.Client, _ []string) (view, error) {
	replicated, err := replicatedDisks(c)
	if err != nil {
		return nil, err
	}
	list := []usedDisk{}
	for i := range replicated {
		k := &replicated[i]
		disk := usedDisk{Name: k.Name, Type: k.Type, State: k.State, Node: strings.Join(k.Promoted, ",")}
		if len(k.Roles) > 0 {
			disk.Group = k.Roles[0].Group
		}
		list = append(list, disk)
	}
	err = eachOfType(c, physicalDisk, func(group *bulk.Group, r *bulk.Resource) {
		list = append(list, usedDisk{
			Name: r.Name, Type: r.Type, State: client.Resources.StateName(r.State), Node: group.Owner, Group: group.Name,
			Device: privateText(r, "Device"), MountPoint: privateText(r, "MountPoint"),
		})
	})
	t := &table{empty: "The cluster uses no disk.", columns: []column{
		{"NAME", "name", false},
		{"TYPE", "type", false},
		{"STATE", "state", false},
		{"NODE", "node", false},
		{"GROUP", "group", false},
		{"DEVICE", "device", false},
		{"MOUNT POINT", "mountPoint", false},
	}}
	for _, d := range list {
		t.add(d.Name, d.Type, d.State, d.Node, d.Group, d.Device, d.MountPoint)
	}
	return typedTable{t, list}, err
}

func showDisk(c *client.Client, args []string) (view, error) {
	replicated, err := replicatedDisks(c)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(replicated, func(k clones.Clone) bool { return naming.Equal(k.Name, args[0]) }) {
		return showClone(c, args)
	}
	return oneOf("disk in use", listUsedDisks)(c, args)
}
