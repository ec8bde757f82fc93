package admin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/cluster/secrets"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// This file has what databases and replicated disks have in common.

// settleRecordKeeper completes and checks the settings of a clone whose type keeps a record.
func (e *cloneEdit) settleRecordKeeper() error {
	why := ""
	switch {
	case !restypes.Find(e.Type).KeepsRecord:
		return nil
	case e.Verb == clones.Create && !e.db.AllKnow(registry.SecretsVersion):
		return e.requireLineages("the type " + e.Type)
	case e.PromotedMax > 1:
		why = "has exactly one primary, because it writes on one node only: leave promotedMax out"
	case e.Notify != nil && *e.Notify:
		why = "takes no notifications, because its instances read the state of the cluster: leave notify out"
	case e.PromoteByScore != nil && !*e.PromoteByScore:
		why = "is always promoted by score, because its own record says which instance has the data: leave promoteByScore out"
	case e.Verb == clones.Create:
		e.PromotedMax, e.Notify, e.PromoteByScore = 1, new(false), new(true)
	}
	if why != "" {
		return refusef(win32.ErrInvalidParameter, "a clone of type %s %s", e.Type, why)
	}
	return nil
}

// cloneTemplate returns the template of a clone as a resource. It has no key if the clone does
// not exist yet.
func cloneTemplate(tx *registry.Tx, clone, kind string) (*entry, error) {
	key, err := optionalKey(tx, clonestore.KeyClones, clone, clonestore.KeyTemplate)
	return &entry{key: key, id: bulk.CloneOwner(clone), name: clone, kind: kind}, err
}

// ensureSecrets generates the secrets that a clone needs and lacks, or has lost in a restore. It
// follows the write of the given properties.
func (e *cloneEdit) ensureSecrets(tx *registry.Tx, c *clonestore.Clone) error {
	if restypes.Find(c.Type).GeneratedSecrets == nil {
		return nil
	}
	template, err := c.Template(tx)
	if err != nil {
		return err
	}
	have, err := secrets.Owner{Key: template, ID: bulk.CloneOwner(c.Name), Type: c.Type}.List(tx)
	if err != nil {
		return err
	}
	var list []property.Assignment
	for _, name := range restypes.Find(c.Type).GeneratedSecrets {
		needed, unread := e.workload.needsSecret(tx, template, name)
		if unread != nil {
			return unread
		}
		if s := secrets.Find(have, name); s == nil && needed || s != nil && s.Lost {
			list = append(list, property.Assignment{Name: name, Type: registry.TypeSZ, Data: registry.EncodeSZ(rand.Text()), Secret: true})
		}
	}
	if list == nil {
		return nil
	}
	return writeCloneProperties(tx, c, [2][]property.Assignment{property.Private: list})
}

// createWith writes a new clone and the objects around its role, which are to be online.
// It reads the catalogs for both before the first write.
func (e *cloneEdit) createWith(tx *registry.Tx, primary *creation) error {
	if err := primary.resolve(tx); err != nil {
		return err
	}
	if err := e.claimAll(tx, primary.objects); err != nil {
		return err
	}
	if err := e.apply(tx); err != nil {
		return err
	}
	return primary.each(func(o *newObject) error {
		if err := primary.write(o); err != nil {
			return err
		}
		return tx.SetDWord(o.stored.Key, schema.ValPersistentState, schema.PersistentOnline)
	})
}

func faultTooOld(kind string) string {
	return "its version of clusd lacks the type " + kind + ", or this part of it: upgrade it"
}

// askNode exchanges JSON with an instance, or with the type if instance is "". It returns a
// clause if there is no answer.
func (s *Session) askNode(ctx context.Context, node uint32, instance, kind string, code uint32, request, answer any) string {
	in, _ := json.Marshal(request) //nolint:errchkjson // all requests can be encoded
	out, status, err := s.engine.Control(ctx, node, instance, kind, code, in)
	switch {
	case err != nil && ctx.Err() != nil:
		return "it has not answered in time: check its disks and mounts"
	case err != nil:
	case win32.Status(status) == win32.ErrInvalidFunction:
		return faultTooOld(kind)
	case status != 0:
		err = win32.Status(status)
	default:
		err = json.Unmarshal(out, answer)
	}
	if err != nil {
		return fmt.Sprintf("it has not answered (%v): try again", err)
	}
	return ""
}
