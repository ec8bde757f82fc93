package clusdb

import (
	"errors"
	"slices"
	"testing"
)

// TestOtherTypes: a client can give any value another type. What the cluster works by is then as if it was absent, and nothing fails.
func TestOtherTypes(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	update(t, db, func(tx *Tx) error {
		err := errors.Join(tx.SetDWord(Root, ValSameSubnetDelay, 1000), tx.SetDWord(Root, ValDynamicQuorum, 0))
		for _, c := range []Class{ClassNode, ClassNetwork, ClassNetInterface} {
			list, listErr := Objects(tx, c)
			err = errors.Join(err, listErr, retype(tx, list[0].Key), tx.SetString(list[0].Key, ValPaused, "1"))
		}
		whole, _, keyErr := tx.CreateKey(Root, KeyNetworkInterfaces+`\whole`, nil)
		return errors.Join(err, keyErr, tx.SetString(whole, ValNode, "1"), tx.SetString(whole, ValNetwork, "there"), retype(tx, Root))
	})
	view(t, db, func(tx *Tx) error {
		nodes, nodesErr := Nodes(tx)
		if len(nodes) != 1 || nodes[0] != (Node{ID: 1, Key: nodes[0].Key, Weight: 1}) {
			t.Errorf("nodes %+v", nodes)
		}
		networks, networksErr := Objects(tx, ClassNetwork)
		if len(networks) != 1 || networks[0].Role != RoleInternalAndClient {
			t.Errorf("networks %+v", networks)
		}
		h, beatErr := ReadHeartbeat(tx)
		if h != DefaultHeartbeat() {
			t.Errorf("heartbeat %+v", h)
		}
		f, factsErr := tx.readVoteSettings()
		if f == nil || !f.dynamic {
			t.Errorf("facts %+v", f)
		}
		_, interfacesErr := NetworkInterfaces(tx)
		crosses, crossErr := tx.crossesSubnets()
		if crosses {
			t.Error("an interface of no node counts as one in another subnet")
		}
		return errors.Join(nodesErr, networksErr, beatErr, factsErr, interfacesErr, crossErr)
	})
}

// retype makes strings of the numbers of a key, and numbers of all else but the descriptor.
func retype(tx *Tx, key KeyID) error {
	var all []Value
	for v, err := range tx.Values(key) {
		if err != nil {
			return err
		}
		all = append(all, v)
	}
	for _, v := range slices.DeleteFunc(all, func(v Value) bool { return SameName(v.Name, ValSecurity) }) {
		err := tx.SetDWord(key, v.Name, 7)
		if v.Type == TypeDWord {
			err = tx.SetString(key, v.Name, "7")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
