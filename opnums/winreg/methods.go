package winreg

import (
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/opnums/win32"
)

func methods() map[uint16]method {
	return map[uint16]method{
		2:  do("OpenLocalMachine", openLocalMachine),
		5:  do("BaseRegCloseKey", closeKey),
		6:  do("BaseRegCreateKey", createKey),
		7:  change("BaseRegDeleteKey"),
		8:  change("BaseRegDeleteValue"),
		9:  do("BaseRegEnumKey", enumKey),
		10: do("BaseRegEnumValue", enumValue),
		11: do("BaseRegFlushKey", flushKey),
		13: change("BaseRegLoadKey"),
		15: do("BaseRegOpenKey", openKey),
		16: do("BaseRegQueryInfoKey", queryInfoKey),
		17: do("BaseRegQueryValue", queryValue),
		18: change("BaseRegReplaceKey"),
		19: change("BaseRegRestoreKey"),
		20: change("BaseRegSaveKey"),
		21: change("BaseRegSetKeySecurity"),
		22: change("BaseRegSetValue"),
		23: change("BaseRegUnLoadKey"),
		26: do("BaseRegGetVersion", getVersion),
		31: change("BaseRegSaveKeyEx"),
		35: change("BaseRegDeleteKeyEx"),
	}
}

func openLocalMachine(c *call, in *openRootIn, out *handleOnly) (err error) {
	out.Key, err = c.open("", sd.Mask(in.Access))
	return err
}

func closeKey(c *call, in, _ *handleOnly) error {
	if _, ok := c.rpc.Assoc.CloseHandle(in.Key, c.rpc.Interface); !ok {
		return msrpc.FaultContextMismatch
	}
	return nil
}

func openKey(c *call, in *openKeyIn, out *handleOnly) error {
	parent, err := c.key(in.Key, 0)
	if err == nil {
		out.Key, err = c.open(parent.below(in.SubKey.String()), sd.Mask(in.Access))
	}
	return err
}

// createKey opens a key that exists, as programs often do with this method. It creates none.
func createKey(c *call, in *createKeyIn, out *createKeyOut) error {
	const openedExisting = 2
	var opened handleOnly
	err := openKey(c, &openKeyIn{Key: in.Key, SubKey: in.SubKey, Access: in.Access}, &opened)
	if errors.Is(err, win32.ErrFileNotFound) {
		return win32.ErrAccessDenied
	}
	out.Key, out.Disposition = opened.Key, new(uint32(openedExisting))
	return err
}

func flushKey(c *call, in *handleOnly, _ *nothing) error {
	_, err := c.key(in.Key, sd.KeyQueryValue)
	return err
}

func getVersion(c *call, in *handleOnly, out *versionOut) error {
	const oneNamespace = 5 // there are no separate keys for 32-bit programs
	_, err := c.key(in.Key, 0)
	out.Version = oneNamespace
	return err
}

func enumKey(c *call, in *enumKeyIn, out *enumKeyOut) error {
	k, err := c.key(in.Key, sd.KeyEnumerate)
	if err != nil {
		return err
	}
	if int64(in.Index) >= int64(len(k.subkeys)) {
		return win32.ErrNoMoreItems
	}
	if in.Class != nil {
		class, _ := in.Class.fill("") // no key has a class
		out.Class = &class
	}
	if in.Written != nil {
		out.Written = &fileTime{}
	}
	var fits bool
	if out.Name, fits = in.Name.fill(k.subkeys[in.Index].name); !fits {
		return win32.ErrMoreData
	}
	return nil
}

func queryInfoKey(c *call, in *queryInfoIn, out *queryInfoOut) error {
	k, err := c.key(in.Key, sd.KeyQueryValue)
	if err != nil {
		return err
	}
	for _, sub := range k.subkeys {
		out.SubKeys++
		out.MaxSubKeyLen = max(out.MaxSubKeyLen, count(2*len(sub.name)+2))
	}
	for _, v := range k.values {
		out.Values++
		out.MaxValueNameLen, out.MaxValueLen = max(out.MaxValueNameLen, count(2*len(v.name)+2)), max(out.MaxValueLen, count(len(v.data)))
	}
	return nil
}

func queryValue(c *call, in *queryValueIn, out *queryValueOut) error {
	out.Type, out.DataSize, out.DataLen = zeroLike(in.Type), zeroLike(in.DataSize), zeroLike(in.DataLen)
	k, err := c.key(in.Key, sd.KeyQueryValue)
	if err != nil {
		return err
	}
	name := in.Name.String()
	i := slices.IndexFunc(k.values, func(v value) bool { return strings.EqualFold(v.name, name) })
	if i < 0 {
		return c.missing(k.path + ", value " + name)
	}
	return out.fill(k.values[i], in.Data != nil, in.Size)
}

func enumValue(c *call, in *enumValueIn, out *enumValueOut) error {
	out.Type, out.DataSize, out.DataLen = zeroLike(in.Type), zeroLike(in.DataSize), zeroLike(in.DataLen)
	k, err := c.key(in.Key, sd.KeyQueryValue)
	if err != nil {
		return err
	}
	if int64(in.Index) >= int64(len(k.values)) {
		return win32.ErrNoMoreItems
	}
	v, answer := k.values[in.Index], queryValueOut{Type: out.Type, DataSize: out.DataSize, DataLen: out.DataLen}
	err = answer.fill(v, in.Data != nil, in.Size)
	out.Data, out.Size, out.Count = answer.Data, answer.Size, answer.Count
	var fits bool
	if out.Name, fits = in.Name.fill(v.name); !fits {
		return win32.ErrMoreData
	}
	return err
}

// fill sets the type and size of a value. It sets the data too if the client has sent a buffer,
// whose size in bytes is room ([MS-RRP] 3.1.5.17).
func (o *queryValueOut) fill(v value, buffer bool, room uint32) error {
	size := count(len(v.data))
	if o.Type != nil {
		*o.Type = v.kind
	}
	if o.DataSize != nil {
		*o.DataSize = size
	}
	switch {
	case !buffer:
		return nil
	case o.DataSize == nil || o.DataLen == nil:
		return win32.ErrInvalidParameter
	case room < size:
		o.Data, o.Size = []byte{}, size
		return win32.ErrMoreData
	}
	o.Data, o.Size, o.Count, *o.DataLen = v.data, size, size, size
	return nil
}

// zeroLike returns a pointer to 0, or nil if p is nil. An [in, out] pointer must keep its NULL.
func zeroLike(p *uint32) *uint32 {
	if p == nil {
		return nil
	}
	return new(uint32)
}

func count(n int) uint32 { return uint32(n) } //nolint:gosec // the tree is small
