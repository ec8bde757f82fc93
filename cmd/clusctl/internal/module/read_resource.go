package module

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"

	"clusd/opnums/client"
)

// eachMember calls fn for the resources of a group, in the order of their names.
func eachMember(c *client.Client, group string, fn func(*client.Object) error) error {
	return c.With(client.Groups, group, func(g *client.Object) error {
		members, err := g.Members()
		slices.SortFunc(members, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
		for _, name := range members {
			if failed := c.With(client.Resources, name, fn); failed != nil && !client.Gone(failed) {
				return failed
			}
		}
		return err
	})
}

func (r *reader) addResources() error {
	resources, err := r.c.Resources()
	if err != nil {
		return err
	}
	common, err := r.c.CommonProperties(client.Resources)
	if err != nil {
		return err
	}
	core, err := r.coreResources()
	if err != nil {
		return err
	}
	for _, info := range resources {
		properties, ok := common[info.ID]
		if !ok {
			continue
		}
		row := rowOf(properties)
		row["Id"], row["State"], row["OwnerNode"] = info.ID, client.Resources.StateName(info.State), info.Node
		row["IsCoreResource"] = core[info.Name]
		if err = r.describeResource(row, info.Group); err != nil {
			return err
		}
		r.rows = append(r.rows, row)
	}
	return nil
}

// coreResources finds the core resources by name. Only the witness can be outside a core group.
func (r *reader) coreResources() (map[string]bool, error) {
	core := map[string]bool{}
	ask := func(o *client.Object) (err error) {
		core[o.Name], err = o.Core()
		return err
	}
	groups, err := r.c.GroupList()
	for _, g := range groups {
		if err == nil && g.Flags&coreFlag != 0 {
			err = eachMember(r.c, g.ID, ask)
		}
	}
	if err != nil {
		return nil, err
	}
	quorum, err := r.c.QuorumResource()
	if err == nil && quorum.Resource != "" {
		err = r.c.With(client.Resources, quorum.Resource, ask)
	}
	if client.Gone(err) {
		err = nil
	}
	return core, err
}

// describeResource adds the facts that follow from the group and the type of a resource.
func (r *reader) describeResource(row Row, group string) error {
	if r.maintenance == nil {
		all, err := r.c.InMaintenance()
		if err != nil {
			return err
		}
		r.maintenance = &all
	}
	name, _ := row["Name"].(string)
	kind, _ := row["Type"].(string)
	m := r.maintenance
	row["OwnerGroup"] = group
	row["MaintenanceMode"] = m.Cluster || slices.Contains(m.Groups, group) || slices.Contains(m.Resources, name)
	return r.addTypeFacts(kind, row)
}

func (r *reader) describeType(name string, row Row) error {
	row["DisplayName"], row["Name"], row["Id"] = row["Name"], name, name
	return r.addTypeFacts(name, row)
}

func (r *reader) addTypeFacts(name string, row Row) error {
	const (
		getCharacteristics, getClassInfo = 0x5, 0xd
		storageClass, networkClass       = 1, 2
	)
	if r.types[name] == nil {
		err := r.c.With(client.Types, name, func(o *client.Object) error {
			characteristics, err := typeNumber(o, getCharacteristics)
			class, classErr := typeNumber(o, getClassInfo)
			r.types[name] = Row{
				"Characteristics": characteristics, "IsStorageClassResource": class == storageClass, "IsNetworkClassResource": class == networkClass,
			}
			return errors.Join(err, classErr)
		})
		if err != nil {
			return err
		}
	}
	maps.Copy(row, r.types[name])
	return nil
}

// typeNumber returns the first number of the answer to a control code. It returns 0 for a type that
// refuses the code, as one does whose handler is not installed.
func typeNumber(o *client.Object, function uint32) (uint32, error) {
	out, err := o.Control(function, nil)
	if _, refused := errors.AsType[client.Status](err); refused && !client.Unready(err) {
		return 0, nil
	}
	if len(out) < 4 {
		return 0, err
	}
	return binary.LittleEndian.Uint32(out), nil
}
