package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/cluster/claimindex"
	"clusd/resmon"
)

// typesCall names the commands in which nodes publish their resource types.
const typesCall = "types"

// ErrNotPublished means that the database update failed.
var ErrNotPublished = errors.New("publish resource types")

// TypeSource lists the resource types of this node. resmon.Monitor implements it.
type TypeSource interface {
	// Types rescans the types. Unusable types are reported in the error and omitted from the list.
	Types(ctx context.Context) ([]resmon.TypeInfo, error)
}

// TypePublisher stores a node's resource types in the database. It is not safe for concurrent use.
type TypePublisher struct {
	DB     *clusdb.DB
	Node   uint32
	Source TypeSource

	known map[string]bool // folded names of the types whose key has existed
}

// Publish scans the node's resource types and updates the database. It creates a key for each new
// type, and records in PossibleNodes whether this node has it. Types that every node has omit
// PossibleNodes. An unusable type also gets a key, so that clients can ask why, and is named in the
// error. A key that a client deletes stays deleted until the node restarts or the type is created
// again.
func (p *TypePublisher) Publish(ctx context.Context) error {
	list, unusable := p.Source.Types(ctx)
	have := make(map[string]*resmon.TypeInfo, len(list))
	for i := range list {
		have[registry.FoldName(list[i].Name)] = &list[i]
	}
	known := map[string]bool{}
	err := p.DB.Update(ctx, registry.Who{Call: typesCall}, func(tx *registry.Tx) error {
		clear(known)
		all, err := tx.OpenKey(registry.Root, schema.KeyResourceTypes)
		if err != nil {
			return err
		}
		for k, err := range tx.SubKeys(all) {
			if err != nil {
				return err
			}
			name := registry.FoldName(k.Name)
			known[name] = true
			if err := p.mark(tx, k.ID, have[name]); err != nil {
				return fmt.Errorf("resource type %s: %w", k.Name, err)
			}
		}
		for name, t := range have {
			if known[name] || p.known[name] || t.Unavailable != "" && t.File == "" {
				continue
			}
			known[name] = true
			if err := p.create(tx, all, t); err != nil {
				return fmt.Errorf("resource type %s: %w", t.Name, err)
			}
		}
		if p.known == nil {
			return correctDisplayNames(tx, all)
		}
		return nil
	})
	if err != nil {
		return errors.Join(fmt.Errorf("%w: %w", ErrNotPublished, err), unusable)
	}
	if p.known == nil {
		p.known = known
	}
	for name := range known {
		p.known[name] = true
	}
	return unusable
}

// PublishBuiltIn publishes the usable types that come with clusd, and leaves all others alone. It is
// for the time before the first Publish, whose scan may have to run every agent. find returns a type of
// this node.
func (p *TypePublisher) PublishBuiltIn(ctx context.Context, find func(name string) (resmon.TypeInfo, error)) error {
	shipped, err := builtInTypes()
	if err != nil {
		return err
	}
	list, err := shipped.List(ctx)
	if err != nil {
		return err
	}
	var usable []*resmon.TypeInfo
	for i := range list {
		if t, missing := find(list[i].Name); missing == nil && t.Unavailable == "" {
			usable = append(usable, &t)
		}
	}
	return p.DB.Update(ctx, registry.Who{Call: typesCall}, func(tx *registry.Tx) error {
		all, failed := tx.OpenKey(registry.Root, schema.KeyResourceTypes)
		for i := 0; i < len(usable) && failed == nil; i++ {
			var key registry.KeyID
			if key, failed = tx.OpenKey(all, usable[i].Name); errors.Is(failed, registry.ErrNotFound) {
				failed = p.create(tx, all, usable[i])
			} else if failed == nil {
				failed = p.mark(tx, key, usable[i])
			}
		}
		return failed
	})
}

// correctDisplayNames replaces the display names that release 0.3.0 stored and that Windows does not
// have, because scripts recognize a type by them. Any other name is the administrator's, and stays.
func correctDisplayNames(tx *registry.Tx, all registry.KeyID) error {
	released := map[string]string{"File Share Witness": "File Share Witness", "Microsoft iSNS": "iSNS"}
	defaults, unread := schema.DefaultTypes()
	for _, t := range defaults {
		if released[t.Name] == "" {
			continue
		}
		var shown string
		key, err := tx.OpenKey(all, t.Name)
		if err == nil {
			shown, err = schema.ObjectName(tx, key, t.Name)
		}
		if err == nil && shown == released[t.Name] {
			err = tx.SetString(key, schema.ValName, t.DisplayName)
		}
		if err != nil && !errors.Is(err, registry.ErrNotFound) {
			return fmt.Errorf("resource type %s: %w", t.Name, err)
		}
	}
	return unread
}

// mark records in a type's PossibleNodes whether this node has the type.
func (p *TypePublisher) mark(tx *registry.Tx, key registry.KeyID, t *resmon.TypeInfo) error {
	if t != nil && t.Unavailable != "" {
		t = nil
	}
	self := strconv.FormatUint(uint64(p.Node), 10)
	_, err := tx.Value(key, schema.ValPossibleNodes)
	absent := errors.Is(err, registry.ErrNotFound)
	if err != nil && !absent {
		return err
	}
	var list []string
	switch {
	case absent && t != nil && t.File == "":
		return nil // it is built in, so every node has it
	case absent && t == nil:
		if list, err = p.others(tx); err != nil {
			return err
		}
	case !absent:
		if list, err = tx.Strings(key, schema.ValPossibleNodes); err != nil {
			return err
		}
	}
	next := slices.DeleteFunc(slices.Clone(list), func(n string) bool { return n == self })
	if t != nil {
		next = append(next, self)
	}
	slices.Sort(next)
	if t != nil { // if the nodes have different versions of an agent, the first node's counts
		if err = claimindex.SetUnique(tx, key, t.Unique, next[0] == self); err != nil {
			return err
		}
	}
	if !absent && slices.Equal(next, list) {
		return nil
	}
	return tx.SetStrings(key, schema.ValPossibleNodes, next)
}

// others returns the ids of the other nodes. They are assumed to have a type until they report
// otherwise, so the list of a predefined type that no node has ends up empty.
func (p *TypePublisher) others(tx *registry.Tx) ([]string, error) {
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return nil, err
	}
	var list []string
	for _, n := range nodes {
		if n.ID != p.Node {
			list = append(list, strconv.FormatUint(uint64(n.ID), 10))
		}
	}
	return list, nil
}

// create creates the key of a type that this node has found.
func (p *TypePublisher) create(tx *registry.Tx, all registry.KeyID, t *resmon.TypeInfo) error {
	if t.Name == "" || strings.ContainsAny(t.Name, "\\\x00") {
		return errors.New("its name is empty or has a backslash in it")
	}
	key, _, err := tx.CreateKey(all, t.Name, nil)
	if err != nil {
		return err
	}
	shown := t.DisplayName
	if shown == "" {
		shown = t.Name
	}
	if _, _, err = tx.CreateKey(key, schema.KeyParameters, nil); err != nil {
		return err
	}
	err = errors.Join(
		tx.SetString(key, schema.ValName, shown),
		tx.SetString(key, schema.ValDLLName, t.File),
		tx.SetDWord(key, schema.ValLooksAlive, uint32(t.LooksAlive.Milliseconds())),
		tx.SetDWord(key, schema.ValIsAlive, uint32(t.IsAlive.Milliseconds())),
	)
	if err == nil && t.PendingTimeout > 0 {
		err = tx.SetDWord(key, schema.ValPendingTimeout, uint32(t.PendingTimeout.Milliseconds()))
	}
	if err == nil && t.DeadlockTimeout > 0 {
		err = tx.SetDWord(key, schema.ValDeadlockTimeout, uint32(t.DeadlockTimeout.Milliseconds()))
	}
	if err != nil {
		return err
	}
	// Without a list, only a type that Windows predefines counts as present on every node.
	if err = tx.SetStrings(key, schema.ValPossibleNodes, nil); err != nil {
		return err
	}
	return p.mark(tx, key, t)
}
