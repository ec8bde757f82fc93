package opnums

import (
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/opnums/property"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// key is the object of an HKey: the key itself, which may be deleted meanwhile, and what its
// security descriptor let the client do when it was opened. The client's own level is checked at
// every call.
type key struct {
	id     clusdb.KeyID
	rights sd.Mask

	mu      sync.Mutex // protects the cursors
	subKeys cursor
	values  cursor
}

// cursor remembers where an enumeration by index has come to, so that the next index costs no walk
// from the start. It holds for one version of the key.
type cursor struct {
	version uint64 // KeyInfo.Changed
	next    uint32 // the index that follows
	name    string // of the item before it
	order   uint64 // of the value before it
}

func keyOps() []op {
	return []op{
		do(28, "GetRootKey", read, getRootKey),
		do(29, "CreateKey", change, createKey),
		do(30, "OpenKey", read, openKey),
		do(31, "EnumKey", read, enumKey),
		do(32, "SetValue", change, setValue),
		do(33, "DeleteValue", change, deleteValue),
		do(34, "QueryValue", read, queryValue),
		do(35, "DeleteKey", change, deleteKey),
		do(36, "EnumValue", read, enumValue),
		do(37, "CloseKey", release, closeHandle[wire.CloseKeyIn, wire.CloseKeyOut]),
		do(38, "QueryInfoKey", read, queryInfoKey),
		do(39, "SetKeySecurity", change, setKeySecurity),
		do(40, "GetKeySecurity", read, getKeySecurity),
	}
}

// Dispositions of ApiCreateKey ([MS-CMRP] 3.1.4.2.30).
const (
	createdNewKey     = 1
	openedExistingKey = 2
)

// getRootKey is ApiGetRootKey ([MS-CMRP] 3.1.4.2.29).
func getRootKey(c *call, in *wire.GetRootKeyIn, _ *wire.GetRootKeyOut) error {
	return c.view(func(tx *clusdb.Tx) error { return c.openKey(tx, clusdb.Root, in.DesiredAccess) })
}

// openKey is ApiOpenKey ([MS-CMRP] 3.1.4.2.31). An empty name opens the key once more.
func openKey(c *call, in *wire.OpenKeyIn, _ *wire.OpenKeyOut) error {
	return c.view(func(tx *clusdb.Tx) error {
		id, err := tx.OpenKey(arg[key](c, 0).id, in.SubKey)
		if err != nil {
			return err
		}
		return c.openKey(tx, id, in.DesiredAccess)
	})
}

// openKey gives the client a handle for a key, if its descriptor grants what is desired. The
// handle then has all rights that it grants to the client, asked for or not: like other handles of
// the cluster it stands for the object, not for a way of using it.
func (c *call) openKey(tx *clusdb.Tx, id clusdb.KeyID, desired uint32) error {
	d, err := keyDescriptor(tx, id)
	if err != nil {
		return err
	}
	token, err := c.session.KeyToken()
	if err != nil {
		return err
	}
	granted, err := sd.AccessCheck(d, token, sd.Mask(desired), sd.KeyMapping())
	if err != nil {
		return err
	}
	c.open(&key{id: id, rights: granted | rightsOn(d, token)})
	return nil
}

// rightsOn is all that a descriptor grants.
func rightsOn(d *sd.Descriptor, t *sd.Token) sd.Mask {
	granted, err := sd.AccessCheck(d, t, sd.MaximumAllowed, sd.KeyMapping())
	if err != nil {
		return 0 // nothing
	}
	return granted
}

// need checks the rights on the key of the request.
func (c *call) need(rights sd.Mask) (*key, error) {
	k := arg[key](c, 0)
	if k.rights&rights != rights {
		return nil, win32.ErrAccessDenied
	}
	return k, nil
}

// enumKey is ApiEnumKey ([MS-CMRP] 3.1.4.2.32).
func enumKey(c *call, in *wire.EnumKeyIn, out *wire.EnumKeyOut) error {
	k, err := c.need(sd.KeyEnumerate)
	if err != nil {
		return err
	}
	return c.view(func(tx *clusdb.Tx) error {
		sub, err := k.subKeyAt(tx, in.Index)
		if err != nil {
			return err
		}
		info, err := tx.Key(sub.ID)
		out.KeyName = sub.Name
		out.LastWriteTime = fileTime(info.LastWrite)
		return err
	})
}

func (k *key) subKeyAt(tx *clusdb.Tx, index uint32) (sub clusdb.SubKey, err error) {
	at, err := k.seek(tx, &k.subKeys, index)
	if err != nil {
		return sub, err
	}
	if at.next == index {
		sub, err = tx.SubKeyAfter(k.id, at.name)
	} else {
		sub, err = tx.SubKeyAt(k.id, index)
	}
	if err == nil {
		k.leave(&k.subKeys, cursor{version: at.version, next: index + 1, name: sub.Name})
	}
	return sub, err
}

func (k *key) valueAt(tx *clusdb.Tx, index uint32) (v clusdb.Value, err error) {
	at, err := k.seek(tx, &k.values, index)
	if err != nil {
		return v, err
	}
	var order uint64
	if at.next == index {
		v, order, err = tx.ValueAfter(k.id, at.order)
	} else {
		v, order, err = tx.ValueAt(k.id, index)
	}
	if err == nil {
		k.leave(&k.values, cursor{version: at.version, next: index + 1, order: order})
	}
	return v, err
}

// seek gives where to start for index: the cursor, if it still holds, or the beginning.
func (k *key) seek(tx *clusdb.Tx, at *cursor, index uint32) (cursor, error) {
	info, err := tx.Key(k.id)
	if err != nil {
		return cursor{}, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if at.version != info.Changed || at.next != index {
		return cursor{version: info.Changed}, nil
	}
	return *at, nil
}

func (k *key) leave(at *cursor, c cursor) {
	k.mu.Lock()
	defer k.mu.Unlock()
	*at = c
}

// queryInfoKey is ApiQueryInfoKey ([MS-CMRP] 3.1.4.2.39): names in characters, the rest in octets.
func queryInfoKey(c *call, _ *wire.QueryInfoKeyIn, out *wire.QueryInfoKeyOut) error {
	k, err := c.need(sd.KeyQueryValue)
	if err != nil {
		return err
	}
	return c.view(func(tx *clusdb.Tx) error {
		info, err := tx.Key(k.id)
		if err != nil {
			return err
		}
		d, err := keyDescriptor(tx, k.id)
		if err != nil {
			return err
		}
		raw, err := d.Marshal()
		*out = wire.QueryInfoKeyOut{
			SubKeys:                info.SubKeys,
			MaxSubKeyLen:           info.MaxNameLen,
			Values:                 info.Values,
			MaxValueNameLen:        info.MaxValueNameLen,
			MaxValueLen:            info.MaxValueLen,
			SecurityDescriptorSize: uint32(len(raw)),
			LastWriteTime:          fileTime(info.LastWrite),
		}
		return err
	})
}

// deleteKey is ApiDeleteKey ([MS-CMRP] 3.1.4.2.36).
func deleteKey(c *call, in *wire.DeleteKeyIn, _ *wire.DeleteKeyOut) error {
	if in.SubKey == "" {
		return win32.ErrInvalidParameter
	}
	return c.update(func(tx *clusdb.Tx) error {
		parent := arg[key](c, 0).id
		id, err := tx.OpenKey(parent, in.SubKey)
		if err != nil {
			return err
		}
		if err := c.demandKey(tx, id, sd.Delete); err != nil {
			return err
		}
		return tx.DeleteKey(parent, in.SubKey)
	})
}

// fileTime is t as a FILETIME ([MS-DTYP] 2.3.3).
func fileTime(t time.Time) wire.FileTime {
	n := property.FileTime(t)
	return wire.FileTime{Low: uint32(n), High: uint32(n >> 32)}
}
