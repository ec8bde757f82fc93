package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/claims"
	"clusd/internal/api/reason"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/cluster/secrets"
	"clusd/internal/text/redact"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/resmon/types"
	"clusd/resmon/types/stonith"
)

// This file validates and stores the private properties that are secrets.

// maxSecretBytes limits the value of a secret.
const maxSecretBytes = 32 << 10

var (
	// variableName matches the names that an agent can receive in its environment.
	variableName = regexp.MustCompile(`^[A-Za-z_]\w{0,127}$`)
	// takesVariables lists the built-in types that pass secret variables to their programs.
	takesVariables = []string{"Generic Application", "Generic Script", "Container"}
)

func (e *entry) asOwner() secrets.Owner { return secrets.Owner{Key: e.key, ID: e.id, Type: e.kind} }

// checkList is property.Object.Check with the rules of secrets, hidden values and older nodes.
func (x *controlOp) checkList(p *property.Object, s property.Scope, wanted []proplist.Property) ([]property.Assignment, error) {
	if err := x.requireKeyAccess(p, s); err != nil {
		return nil, err
	}
	given := make([]property.Assignment, len(wanted))
	for i := range wanted {
		var err error
		if given[i], err = x.secretIn(p, s, &wanted[i]); err != nil {
			return nil, err
		}
	}
	list, err := p.Check(s, wanted)
	x.noteProperties(p, s, wanted, err != nil)
	if why := reason.Of(err); why != nil {
		return nil, x.listProperties().Errorf(why.Status, "%w", err)
	}
	if err != nil {
		return nil, err
	}
	for i, a := range list {
		if !x.db.AllKnow(a.Version) {
			return nil, refusef(win32.ErrClusterUpgradeIncompatible, "property %s needs a newer version of clusd on every node: upgrade the other nodes first", a.Name)
		}
		list[i].Secret, list[i].Revision = given[i].Secret, given[i].Revision
	}
	if list, err = keepHidden(p, s, list); err != nil || s != property.Private || x.class != schema.ClassResource {
		return list, err
	}
	return markSecrets(x.tx, x.entry, list, x.updating)
}

// secretIn turns a property with the syntax of a secret into a string. The result has only Secret
// and Revision.
func (x *controlOp) secretIn(p *property.Object, s property.Scope, given *proplist.Property) (a property.Assignment, err error) {
	v := &given.Values[0]
	if v.Syntax != proplist.SyntaxSecret && v.Syntax != proplist.SyntaxSealed {
		return a, nil
	}
	if s != property.Private || x.class != schema.ClassResource {
		return a, refusef(win32.ErrInvalidParameter, "property %s cannot be a secret: only resources and clones have secrets", given.Name)
	}
	if len(v.Data) > 0 {
		if err = x.mayBeSecret(p, given.Name); err != nil {
			return a, err
		}
	}
	if v.Syntax == proplist.SyntaxSealed {
		var sealed bulk.Sealed
		if json.Unmarshal(v.Data, &sealed) != nil {
			return a, win32.ErrInvalidData
		}
		text, failed := secrets.Unseal(x.tx, &sealed)
		if failed != nil {
			return a, refusef(win32.ErrInvalidParameter, "the secret %s in the backup cannot be decrypted with this cluster's key", given.Name)
		}
		v.Data, a.Revision = registry.EncodeSZ(text), sealed.Revision
	}
	v.Syntax, a.Secret = proplist.SyntaxSZ, true
	return a, nil
}

// mayBeSecret refuses a secret that would not reach the resource's program on every node. The
// cluster itself reads the properties of its built-in types, so those cannot be secrets.
func (x *controlOp) mayBeSecret(p *property.Object, name string) error {
	row, declared := p.Private.Find(name)
	variable, isVariable := strings.CutPrefix(name, types.VariablePrefix)
	builtIn := x.types.of(x.kind).Name != ""
	why := ""
	switch {
	case contains(restypes.Find(x.kind).Secrets, name):
		return nil
	case stonith.IsType(x.kind) && (!declared || !redact.IsPassword(name)):
		why = "a fencing device has only the passwords of its agent as secrets"
	case builtIn && !contains(takesVariables, x.kind):
		why = "a resource of type " + x.kind + " takes no such secret"
	case builtIn && !isVariable:
		why = "to pass a secret to the program, name it " + types.VariablePrefix + "NAME"
	case claims.NamesClaim(x.kind, name):
		why = "the cluster compares it with other resources, so that no two of them use the same thing"
	case declared && row.Syntax != proplist.SyntaxSZ:
		why = "only a string can be one"
	case !variableName.MatchString(variable):
		why = "use at most 128 ASCII letters, digits and underscores in its name"
	case !x.db.AllKnow(registry.SecretsVersion):
		return refusef(win32.ErrInvalidParameter, "property %s cannot be a secret yet: some nodes run a version of clusd "+
			"that would start the resource without it: upgrade them first", name)
	default:
		return nil
	}
	return refusef(win32.ErrInvalidParameter, "property %s cannot be a secret: %s", name, why)
}

// markSecrets returns a copy of list in which the properties that are secrets already have Secret
// set. It drops empty strings for them, because clients send back the lists that they have read.
// With compare it also drops the values that the secrets already have.
func markSecrets(tx *registry.Tx, r *entry, list []property.Assignment, compare bool) (kept []property.Assignment, err error) {
	have, err := r.asOwner().List(tx)
	if err != nil {
		return nil, err
	}
	for _, a := range list {
		old := secrets.Find(have, a.Name)
		known, text := old != nil || contains(restypes.Find(r.kind).Secrets, a.Name), registry.DecodeSZ(a.Data)
		if old != nil {
			a.Name = old.Name // the case of a variable's name matters
		}
		switch a.Secret = a.Secret || known; {
		case !a.Secret || a.Data == nil:
		case a.Type != registry.TypeSZ:
			return nil, refusef(win32.ErrInvalidData, "property %s is a secret, and takes a string", a.Name)
		case text == "" && known:
			continue
		case text == "" || len(text) > maxSecretBytes:
			return nil, refusef(win32.ErrInvalidParameter, "the secret %s must have 1 to %d bytes", a.Name, maxSecretBytes)
		case compare && old != nil && cmp.Or(a.Revision, old.Revision) == old.Revision:
			if now, unreadable := r.asOwner().Value(tx, a.Name); unreadable == nil && now == text {
				continue
			}
		}
		kept = append(kept, a)
	}
	return kept, nil
}

// writePrivate stores the private properties of a resource or of a clone's template. Resetting a
// secret to its default deletes it.
func writePrivate(tx *registry.Tx, r *entry, list []property.Assignment) error {
	list, err := markSecrets(tx, r, list, true)
	if err != nil {
		return err
	}
	for _, a := range list {
		switch {
		case a.Secret && a.Data == nil:
			err = r.asOwner().Delete(tx, a.Name)
		case a.Secret:
			err = r.asOwner().Set(tx, a.Name, registry.DecodeSZ(a.Data), a.Revision)
		}
		if err != nil {
			return err
		}
	}
	return (&property.Object{Tx: tx, Key: r.key}).Write(property.Private, list)
}

// withoutPasswords returns the objection of a resource type without the passwords that it quotes.
// The text goes to the log, and a client with read access can ask for it.
func withoutPasswords(objection error, values map[string]registry.Value, list []property.Assignment) error {
	var f redact.Filter
	for _, v := range values {
		if v.Type == registry.TypeMultiSZ {
			f = f.WithProperty(v.Name, registry.DecodeMultiSZ(v.Data))
		} else {
			f = f.WithProperty(v.Name, registry.DecodeSZ(v.Data))
		}
	}
	for _, a := range list {
		if a.Secret {
			f = f.WithSecret(registry.DecodeSZ(a.Data))
		}
	}
	if text := f.Apply(objection.Error()); text != objection.Error() {
		return errors.New(text)
	}
	return objection
}

// checkRawWrite refuses a direct write to the registry that would store a secret in the clear,
// forge the marker of one, or replace a password with what a reader sees of it.
func checkRawWrite(tx *registry.Tx, key registry.KeyID, name string, data []byte) error {
	path, err := tx.Path(key)
	if err != nil {
		return nil //nolint:nilerr // the write itself reports a deleted key
	}
	parts := strings.Split(path, `\`)
	last := parts[len(parts)-1]
	if registry.SameName(last, schema.KeyParameters) && hasPlaceholder(name, data) {
		return errPlaceholder(name)
	}
	ofResource := len(parts) == 3 && registry.SameName(parts[0], schema.KeyResources)
	ofClone := len(parts) == 4 && registry.SameName(parts[0], clonestore.KeyClones)
	switch {
	case !ofResource && !ofClone:
		return nil
	case registry.SameName(last, bulk.KeySecrets):
		return refusef(win32.ErrInvalidParameter, "the cluster maintains key %s itself: set or remove the secret as a property", path)
	case !registry.SameName(last, schema.KeyParameters) || data == nil:
		return nil
	}
	owner, err := tx.OpenKey(registry.Root, strings.Join(parts[:len(parts)-1], `\`))
	if err != nil {
		return err
	}
	kind, errKind := tx.String(owner, schema.ValType)
	marked, err := secrets.Markers(tx, owner)
	if secrets.Find(marked, name) != nil || contains(restypes.Find(kind).Secrets, name) {
		return refusef(win32.ErrInvalidParameter, "%s is a secret: set it as a property, which stores it encrypted", name)
	}
	return errors.Join(err, errKind)
}

// writeCloneProperties stores properties in the template of a clone and in its instances. The copies
// of a secret get the same revision.
func writeCloneProperties(tx *registry.Tx, c *clonestore.Clone, byScope [2][]property.Assignment) error {
	template, err := c.Template(tx)
	if err != nil {
		return err
	}
	all := []*entry{{key: template, id: bulk.CloneOwner(c.Name), kind: c.Type}}
	for _, i := range c.Instances {
		if key, gone := tx.OpenKey(registry.Root, schema.KeyResources+`\`+i.Resource); gone == nil {
			all = append(all, &entry{key: key, id: i.Resource, kind: c.Type})
		}
	}
	private := slices.Clone(byScope[property.Private])
	for _, e := range all {
		if err = (&property.Object{Tx: tx, Key: e.key}).Write(property.Common, byScope[property.Common]); err != nil {
			return err
		}
		if len(private) == 0 {
			continue
		}
		if err = writePrivate(tx, e, private); err != nil {
			return err
		}
		marked, failed := secrets.Markers(tx, template)
		if failed != nil {
			return failed
		}
		for i := range private {
			if s := secrets.Find(marked, private[i].Name); s != nil {
				private[i].Secret, private[i].Revision = true, s.Revision
			}
		}
	}
	return nil
}

// dropCredentials deletes the secrets of a resource whose key is about to be deleted.
func dropCredentials(tx *registry.Tx, r *entry) error { return secrets.Drop(tx, r.id) }
