package clusdb

import (
	"errors"
	"slices"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// A client can change the type of any value. The cluster then treats the value as absent, and
// nothing fails.
func TestOtherTypes(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	update(t, db, func(tx *registry.Tx) error {
		err := errors.Join(tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 1000), tx.SetDWord(registry.Root, schema.ValDynamicQuorum, 0))
		for _, c := range []schema.Class{schema.ClassNode, schema.ClassNetwork, schema.ClassNetInterface} {
			list, listErr := schema.Objects(tx, c)
			err = errors.Join(err, listErr, retype(tx, list[0].Key), tx.SetString(list[0].Key, schema.ValPaused, "1"))
		}
		whole, _, keyErr := tx.CreateKey(registry.Root, schema.KeyNetworkInterfaces+`\whole`, nil)
		return errors.Join(err, keyErr, tx.SetString(whole, schema.ValNode, "1"), tx.SetString(whole, schema.ValNetwork, "there"), retype(tx, registry.Root))
	})
	view(t, db, func(tx *registry.Tx) error {
		nodes, nodesErr := schema.Nodes(tx)
		if len(nodes) != 1 || nodes[0] != (schema.Node{ID: 1, Key: nodes[0].Key, Weight: 1}) {
			t.Errorf("nodes %+v", nodes)
		}
		networks, networksErr := schema.Objects(tx, schema.ClassNetwork)
		if len(networks) != 1 || networks[0].Role != schema.RoleInternalAndClient {
			t.Errorf("networks %+v", networks)
		}
		h, beatErr := schema.ReadHeartbeat(tx)
		if h != schema.DefaultHeartbeat() {
			t.Errorf("heartbeat %+v", h)
		}
		f, factsErr := readVoteSettings(tx)
		if f == nil || !f.dynamic {
			t.Errorf("facts %+v", f)
		}
		_, interfacesErr := schema.NetworkInterfaces(tx)
		crosses, crossErr := schema.CrossesSubnets(tx)
		if crosses {
			t.Error("an interface without a node counts as being in another subnet")
		}
		return errors.Join(nodesErr, networksErr, beatErr, factsErr, interfacesErr, crossErr)
	})
}

// retype turns a key's numbers into strings, and all other values except the descriptor into
// numbers.
func retype(tx *registry.Tx, key registry.KeyID) error {
	var all []registry.Value
	for v, err := range tx.Values(key) {
		if err != nil {
			return err
		}
		all = append(all, v)
	}
	for _, v := range slices.DeleteFunc(all, func(v registry.Value) bool { return registry.SameName(v.Name, schema.ValSecurity) }) {
		err := tx.SetDWord(key, v.Name, 7)
		if v.Type == registry.TypeDWord {
			err = tx.SetString(key, v.Name, "7")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
