package clusdb

import (
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// rewrite turns the archive's records into those with which the new epoch begins.
func (r *ClusterRestore) rewrite(b *epochBuilder, members *memberPlan, authority *peer.Authority) error {
	err := b.takeOver(r.id, r.id.Copy+1)
	if err == nil {
		err = b.update(func(tx *registry.Tx) error { return r.rewriteHidden(tx, members.archived.members, authority) })
	}
	if err == nil {
		err = b.update(func(tx *registry.Tx) error { return r.resumeRotation(tx, authority) })
	}
	if err == nil {
		err = members.apply(b, r.id.Node)
	}
	if err == nil {
		err = r.rewriteObjects(b)
	}
	if err == nil && r.o.Edit != nil {
		err = b.update(r.o.Edit)
	}
	return err
}

// rewriteHidden deletes the join tokens and API tokens, which may have been used or revoked since
// the backup. For a new identity it also deletes all secrets, and stores the new authority.
func (r *ClusterRestore) rewriteHidden(tx *registry.Tx, members *registry.Members, authority *peer.Authority) error {
	plain := map[string]bool{registry.HiddenNextCopy: true, registry.HiddenNetworks: true, registry.HiddenAuthority: true}
	for _, p := range members.List {
		plain[registry.MemberName(p.Copy)] = true
	}
	ofOriginal := map[string]bool{registry.HiddenRotation: true, registry.HiddenProblems: true, schema.DomainLedger: true}
	err := tx.EachHidden("", func(name string, _ []byte) error {
		switch {
		case strings.HasPrefix(name, registry.HiddenToken), strings.HasPrefix(name, registry.HiddenAPITokens):
		case r.o.NewIdentity && ofOriginal[name]:
		case r.o.NewIdentity && (strings.HasPrefix(name, registry.HiddenIncidents) || strings.HasPrefix(name, registry.HiddenDecisions)):
		case strings.HasPrefix(name, registry.HiddenAlertDelay): // the event may have arrived since
		case r.o.NewIdentity && !plain[name]:
			r.Lost = append(r.Lost, secretName(name))
		default:
			return nil
		}
		return tx.SetHidden(name, nil)
	})
	if err != nil || !r.o.NewIdentity {
		return err
	}
	if members.Witness != nil { // its setting is deleted above: the store belongs to the original cluster
		if err = forgetWitness(tx); err != nil {
			return err
		}
	}
	text, err := authority.PEM()
	if err != nil {
		return err
	}
	return errors.Join(
		tx.SetHidden(registry.HiddenAuthority, r.cipher.Seal(nil, nil, text, []byte(registry.HiddenAuthority))),
		tx.SetString(registry.Root, schema.ValClusterID, r.id.Cluster),
	)
}

// forgetWitness returns the registry to a majority of the nodes. The witness's resource stays, as
// an ordinary one.
func forgetWitness(tx *registry.Tx) error {
	if err := schema.SetWitnessBudget(tx, 0); err != nil {
		return err
	}
	key, err := tx.OpenKey(registry.Root, schema.KeyQuorum)
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	id, err := tx.String(key, schema.ValQuorumResource)
	if err != nil || id == "" {
		return err
	}
	if resource, openErr := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id); openErr == nil {
		flags, readErr := tx.DWord(resource, schema.ValFlags, 0)
		err = errors.Join(readErr, tx.SetDWord(resource, schema.ValFlags, flags&^schema.FlagCore))
	}
	return errors.Join(err, tx.SetString(key, schema.ValQuorumResource, ""), tx.SetString(key, schema.ValQuorumPath, ""),
		tx.SetDWord(key, schema.ValQuorumLogSize, 0))
}

// secretName returns the name of a sealed record as users see it.
func secretName(record string) string { return record[strings.LastIndex(record, `\`)+1:] }

// objectsPerCommand keeps the commands that edit many objects below the limits of a command.
const objectsPerCommand = 100

// rewriteObjects sets the persistent states and prepares the checkpoints.
func (r *ClusterRestore) rewriteObjects(b *epochBuilder) error {
	tx := registry.NewTx(b.Revision, "", nil)
	defer tx.Discard()
	for _, class := range []schema.Class{schema.ClassGroup, schema.ClassResource} {
		all, err := schema.Objects(tx, class)
		if err != nil {
			return err
		}
		for some := range slices.Chunk(all, objectsPerCommand) {
			err = b.update(func(update *registry.Tx) (err error) {
				for _, o := range some {
					err = errors.Join(err, r.rewriteObject(update, class, o))
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	slices.Sort(r.Online)
	return nil
}

func (r *ClusterRestore) rewriteObject(tx *registry.Tx, class schema.Class, o schema.Object) error {
	state, err := tx.DWord(o.Key, schema.ValPersistentState, schema.PersistentOffline)
	if err != nil {
		return err
	}
	if state == schema.PersistentOnline && !r.o.Start {
		err = tx.SetDWord(o.Key, schema.ValPersistentState, schema.PersistentOffline)
	}
	switch {
	case err != nil:
		return err
	case class == schema.ClassGroup:
		if state == schema.PersistentOnline {
			r.Online = append(r.Online, o.Name)
		}
		return nil
	case r.o.NewIdentity: // the new cluster is in no domain
		return errors.Join(schema.ForgetAccount(tx, o.ID), tx.DeleteTree(registry.Root, schema.ContentsKey(o.ID)))
	}
	// The node that is recorded here would take its own files for newer than the restored ones.
	key, err := tx.OpenKey(registry.Root, schema.ContentsKey(o.ID))
	if err == nil {
		err = tx.DeleteValue(key, schema.ValNode)
	}
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	return err
}
