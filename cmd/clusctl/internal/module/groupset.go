package module

import (
	"fmt"

	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/proptable"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// groupSets describes all sets with the settings that are in effect. It opens none, because that
// needs full access.
func groupSets(c *client.Client, _ *client.Object) (any, error) {
	_, node, err := c.ClusterName()
	if err != nil {
		return nil, err
	}
	var all bulk.Listing
	err = ops.Call(c, control.ListObjects, bulk.ListRequest{Sets: true}, &all)
	rows, usual := []Row{}, failover.DefaultSet()
	for _, set := range all.Sets {
		row := Row{"StartupSetting": usual.StartupSetting, "StartupCount": usual.StartupCount, "StartupDelay": usual.StartupDelay}
		for _, p := range set.Stored {
			if !p.Private {
				row[p.Name] = (&client.Property{Syntax: p.Syntax, Data: p.Data}).Value()
			}
		}
		for name := range row {
			if value, stored := row[proptable.SetOverride(name)]; stored {
				row[name] = value
			}
		}
		row["Name"], row["Groups"], row["Providers"], row["Node"] = set.Name, set.Groups, set.Providers, node
		rows = append(rows, row)
	}
	return rows, err
}

func providerSet(_ *client.Client, group *client.Object) (any, error) { return group.ProviderSet() }

// GroupSetSettings assigns numbers to properties of a group set.
type GroupSetSettings struct {
	Name     string
	Settings map[string]uint32
}

// SetGroupSet sets all properties or none, together with the stored ones that override them.
func SetGroupSet(c *client.Client, r *GroupSetSettings) (any, error) {
	return nil, c.With(client.GroupSets, r.Name, func(o *client.Object) error {
		stored, err := o.Stored()
		if err != nil {
			return err
		}
		var args []string
		for name, value := range r.Settings {
			args = append(args, fmt.Sprint(name, "=", value))
			if newer := proptable.SetOverride(name); ops.ValueOf(stored, newer) != "" {
				args = append(args, fmt.Sprint(newer, "=", value))
			}
		}
		return ops.SetProperties(o, args)
	})
}
