package accounts

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
)

// The groups of new accounts with full and with read-only access.
const (
	GroupAdministrators = "S-1-5-32-544"
	GroupUsers          = "S-1-5-32-545"
)

var errNotReadOnly = errors.New("it would not be read-only, because the access list blocks it or gives it full access: " +
	"see the entries of Users, Authenticated Users and Everyone")

func readDescriptor(tx *registry.Tx) (*sd.Descriptor, error) {
	raw, err := schema.ClusterSecurity(tx)
	if errors.Is(err, registry.ErrNotFound) {
		return sd.DefaultCluster(), nil
	}
	if err != nil {
		return nil, err
	}
	return sd.Parse(raw)
}

func writeDescriptor(tx *registry.Tx, d *sd.Descriptor) error {
	raw, err := d.Marshal()
	if err != nil {
		return err
	}
	return tx.SetValue(registry.Root, schema.ValSecurity, registry.TypeBinary, raw)
}

func entriesOf(d *sd.Descriptor, sid sd.SID) []sd.ACE {
	if d.DACL == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.DACL.ACEs), func(a sd.ACE) bool { return a.SID != sid })
}

// grantRead gives an account an entry for read access, and reports whether it had none. It replaces
// no entry, so repeating an addition does not undo a block.
func grantRead(tx *registry.Tx, a *Account) (added bool, err error) {
	d, err := readDescriptor(tx)
	if err != nil {
		return false, err
	}
	token, err := sd.NewToken(a.SID, a.Groups...)
	if err != nil {
		return false, err
	}
	if added = d.DACL != nil && len(entriesOf(d, token.User)) == 0; added {
		d = sd.SetAccount(d, token.User, sd.ClusterRead, sd.Allow)
	}
	granted, err := sd.AccessCheck(d, token, sd.MaximumAllowed, sd.ClusterMapping())
	if err != nil || granted&sd.ClusterAll != sd.ClusterRead {
		return false, refusal(a.Name, errNotReadOnly)
	}
	if !added {
		return false, nil
	}
	return true, writeDescriptor(tx, d)
}

// dropRead undoes grantRead. Other entries stay: the last one with full access is root's way back
// into the cluster. A damaged descriptor does not prevent the removal of an account.
func dropRead(tx *registry.Tx, account string) error {
	d, err := readDescriptor(tx)
	sid, invalid := sd.ParseSID(account)
	if invalid != nil || errors.Is(err, sd.ErrInvalid) || errors.Is(err, sd.ErrUnsupported) {
		return nil
	}
	if err != nil {
		return err
	}
	if own := entriesOf(d, sid); len(own) != 1 || own[0].Type != sd.Allow || own[0].Mask != sd.ClusterRead {
		return nil
	}
	return writeDescriptor(tx, sd.SetAccount(d, sid, 0, sd.Audit)) // this type only deletes
}
