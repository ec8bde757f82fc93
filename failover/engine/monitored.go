package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
)

const typeNetworkName = "Network Name"

// readRetryInterval is the time between read attempts while a snapshot replaces the database.
const readRetryInterval = 20 * time.Millisecond

// read is like clusdb.DB.Local, but waits while a snapshot replaces the database. The node cannot
// know what may run here without it.
func (e *Engine) read(fn func(tx *registry.Tx) error) error {
	for {
		err := e.at(onRead)
		if err == nil {
			err = e.db.Local(fn)
		}
		if !errors.Is(err, clusdb.ErrNotReady) {
			return err
		}
		select {
		case <-e.db.Done():
			return err
		case <-e.ended:
			return err
		case <-time.After(readRetryInterval):
		}
	}
}

// loadResource reads the monitor's configuration of a resource. For a deleted resource, only the id
// is set.
func loadResource(tx *registry.Tx, id string, around *nodeInfo) (resmon.Resource, error) {
	r, b, err := loadOwn(tx, id, around)
	err = errors.Join(err, addClone(tx, &r, b.text(clonestore.ValClone), around))
	return r, err
}

// loadOwn is loadResource without the clone. It also returns the values of the resource's key.
func loadOwn(tx *registry.Tx, id string, around *nodeInfo) (r resmon.Resource, b valueMap, err error) {
	r.ID = id
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
	if errors.Is(err, registry.ErrNotFound) {
		return r, nil, nil
	}
	if err == nil {
		b, err = values(tx, key)
	}
	if err == nil {
		err = fillResource(tx, &r, b, around)
	}
	return r, b, err
}

// fillResource completes a resource from the values of its key.
func fillResource(tx *registry.Tx, r *resmon.Resource, b valueMap, around *nodeInfo) (err error) {
	r.Name, r.Type = b.name(r.ID), b.text(schema.ValType)
	r.PendingTimeout, r.DeadlockTimeout = b.pendingTimeout(), b.milliseconds(schema.ValDeadlockTimeout)
	r.LooksAlive, r.IsAlive = b.milliseconds(schema.ValLooksAlive), b.milliseconds(schema.ValIsAlive)
	r.SeparateMonitor = b.dword(schema.ValSeparate, 0) != 0
	if r.Properties, err = loadProperties(tx, r.ID, r.Type); err != nil {
		return err
	}
	if err = addSecrets(tx, r); err != nil {
		return err
	}
	providers := expression(b.text(schema.ValDependencies))
	if r.NetworkName, err = networkName(tx, providers, map[string]bool{}); err != nil {
		return err
	}
	if err = errors.Join(addProviders(tx, r, providers), around.tell(tx, r)); err != nil {
		return err
	}
	return typeDefaults(tx, r)
}

// typeDefaults fills the unset timeouts and intervals of a resource from its type.
func typeDefaults(tx *registry.Tx, r *resmon.Resource) error {
	key, err := tx.OpenKey(registry.Root, schema.KeyResourceTypes+`\`+r.Type)
	if errors.Is(err, registry.ErrNotFound) || errors.Is(err, registry.ErrInvalidName) {
		return nil
	}
	if err != nil {
		return err
	}
	b, err := values(tx, key)
	if err != nil {
		return err
	}
	if r.PendingTimeout == 0 {
		r.PendingTimeout = b.pendingTimeout()
	}
	if r.DeadlockTimeout == 0 {
		r.DeadlockTimeout = b.milliseconds(schema.ValDeadlockTimeout)
	}
	if r.LooksAlive == 0 {
		r.LooksAlive = b.milliseconds(schema.ValLooksAlive)
	}
	if r.IsAlive == 0 {
		r.IsAlive = b.milliseconds(schema.ValIsAlive)
	}
	return nil
}

// loadProperties reads the private properties of a resource, with those of its type as defaults
// ([MS-CMRP] 3.1.1.9.1).
func loadProperties(tx *registry.Tx, id, kind string) (resmon.Properties, error) {
	all := valueMap{}
	for _, object := range []string{schema.KeyResourceTypes + `\` + kind, schema.KeyResources + `\` + id} {
		at, err := tx.OpenKey(registry.Root, object+`\`+schema.KeyParameters)
		if errors.Is(err, registry.ErrNotFound) || errors.Is(err, registry.ErrInvalidName) {
			continue
		}
		if err != nil {
			return nil, err
		}
		own, err := values(tx, at)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, own)
	}
	p := resmon.Properties{}
	for _, v := range all {
		setProperty(p, v)
	}
	return p, dropSecretDefaults(tx, id, p)
}

// networkName returns the name of the first Network Name among the direct and indirect providers,
// or "".
func networkName(tx *registry.Tx, providers [][]string, seen map[string]bool) (string, error) {
	for _, set := range providers {
		for _, id := range set {
			if seen[id] {
				continue
			}
			seen[id] = true
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
			if errors.Is(err, registry.ErrNotFound) {
				continue
			}
			if err != nil {
				return "", fmt.Errorf("provider %s: %w", id, err)
			}
			kind, err := tx.String(key, schema.ValType)
			if err != nil {
				return "", err
			}
			if registry.SameName(kind, typeNetworkName) {
				var p resmon.Properties
				p, err = loadProperties(tx, id, kind)
				return cmp.Or(p.Text(schema.ValName), NetBIOSName(p.Text(schema.ValDNSName))), err
			}
			further, err := tx.String(key, schema.ValDependencies)
			if err != nil {
				return "", err
			}
			if name, err := networkName(tx, expression(further), seen); err != nil || name != "" {
				return name, err
			}
		}
	}
	return "", nil
}

// NetBIOSName returns the NetBIOS form of a host name: upper case, at most 15 characters.
func NetBIOSName(name string) string {
	const most = 15
	short := []rune(strings.ToUpper(name))
	return string(short[:min(len(short), most)])
}
