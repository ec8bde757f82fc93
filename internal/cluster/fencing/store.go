package fencing

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/fence"
	"clusd/internal/cluster/secrets"
	"clusd/resmon/types"
	"clusd/resmon/types/stonith"
)

// recordsAt and the ID of a node form the name of its volatile Record.
const recordsAt = "fence/"

func recordName(node uint32) string { return recordsAt + strconv.FormatUint(uint64(node), 10) }

// Read returns the record of a node, which is empty if the node was not fenced since the cluster
// started.
func Read(tx *registry.Tx, node uint32) (*Record, error) {
	r := &Record{}
	data, err := tx.Volatile(recordName(node))
	if errors.Is(err, registry.ErrNotFound) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(data, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the fencing record of node %d: %w", node, err)
	}
	return r, nil
}

// edit changes the record of a node. The update conflicts if the record or the state of any node
// changes meanwhile.
func edit(tx *registry.Tx, node uint32, change func(r *Record, target registry.NodeState, nodes nodeStates) error) error {
	tx.Requires(registry.FencingVersion)
	nodes, errNodes := tx.NodeStates()
	r, err := Read(tx, node)
	if err = errors.Join(err, errNodes, tx.GuardVolatile(recordName(node))); err != nil {
		return err
	}
	target, member := nodeStates(nodes).of(node)
	if !member { // it was evicted
		return errors.Join(tx.SetVolatile(recordName(node), nil), tx.HoldDown(node, false))
	}
	if err = change(r, target, nodes); err != nil {
		return err
	}
	data, err := json.Marshal(r)
	return errors.Join(err, tx.SetVolatile(recordName(node), data), tx.HoldDown(node, len(r.Open) > 0))
}

// Device is a resource that describes a fencing device.
type Device struct {
	ID, Name, Type string
	Properties     types.Properties // without the secrets

	key registry.KeyID
}

// Devices returns the devices that may be used, in the order in which they are tried: by name. That
// excludes only those whose persistent state is offline. Their owners and states do not matter.
func Devices(tx *registry.Tx) ([]Device, error) {
	resources, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	var list []Device
	for _, o := range resources {
		d := Device{ID: o.ID, Name: o.Name, key: o.Key}
		if d.Type, err = tx.String(o.Key, schema.ValType); err != nil {
			return nil, err
		}
		if !stonith.IsType(d.Type) {
			continue
		}
		state, errState := tx.DWord(o.Key, schema.ValPersistentState, schema.PersistentOffline)
		d.Properties, err = readProperties(tx, o.Key)
		if err = errors.Join(err, errState); err != nil {
			return nil, fmt.Errorf("read the fencing device %s: %w", d.Name, err)
		}
		if state != schema.PersistentOffline {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b Device) int { return strings.Compare(registry.FoldName(a.Name), registry.FoldName(b.Name)) })
	return list, nil
}

// Covering returns those of the devices that can switch a node off.
func Covering(devices []Device, node string) []Device {
	return slices.DeleteFunc(slices.Clone(devices), func(d Device) bool { return !stonith.Covers(d.Properties, node) })
}

// Usable is like Covering, without the devices whose agents cannot prove a power-off. An earlier
// release may have stored such devices.
func Usable(devices []Device, node string) []Device {
	return slices.DeleteFunc(Covering(devices, node), func(d Device) bool { return fence.Refusal(d.Type, d.Properties.Text) != "" })
}

func readProperties(tx *registry.Tx, resource registry.KeyID) (types.Properties, error) {
	p := types.Properties{}
	key, err := tx.OpenKey(resource, schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return p, nil
	}
	if err != nil {
		return nil, err
	}
	for v, failed := range tx.Values(key) {
		switch {
		case failed != nil:
			return nil, failed
		case v.Type == registry.TypeMultiSZ:
			p[v.Name], err = tx.Strings(key, v.Name)
		case v.Type == registry.TypeDWord:
			p[v.Name], err = tx.DWord(key, v.Name, 0)
		default:
			p[v.Name] = registry.DecodeSZ(v.Data)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// addSecrets adds the credentials of a device to its properties.
func (d *Device) addSecrets(tx *registry.Tx) error {
	_, err := secrets.Owner{Key: d.key, ID: d.ID, Type: d.Type}.AddTo(tx, d.Properties)
	return err
}

// Open completes a device with its secrets and the meta-data of its agent.
func Open(db *clusdb.DB, findType func(name string) (types.Info, error), d Device) (stonith.Device, error) {
	info, err := describe(findType, d.Type)
	if err == nil {
		err = db.Local(d.addSecrets)
	}
	return stonith.Device{Type: info, Properties: d.Properties}, err
}

func describe(findType func(name string) (types.Info, error), name string) (types.Info, error) {
	info, err := findType(name)
	if err == nil && info.Describe != nil {
		return info.Describe()
	}
	return info, err
}

// devicesOf returns the name of a node and its devices.
func devicesOf(tx *registry.Tx, node uint32) (name string, devices []Device, err error) {
	nodes, err := schema.Nodes(tx)
	i := slices.IndexFunc(nodes, func(n schema.Node) bool { return n.ID == node })
	if err != nil || i < 0 {
		return "", nil, err
	}
	devices, err = Devices(tx)
	return nodes[i].Name, Covering(devices, nodes[i].Name), err
}
