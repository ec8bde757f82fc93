package client

import (
	"fmt"
	"strings"
	"time"

	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Key is an open key of the cluster registry. It is valid only on the connection that opened it.
type Key struct {
	c *Client
	h wire.HKey
}

// Value is a value of a key.
type Value struct {
	Name string
	Type uint32 // value type, such as REG_SZ
	Data []byte
}

const maxAllowed = 0x02000000

// OpenKey opens a key by its path from the root. The empty path opens the root. A connection shares
// one root handle, because servers limit open handles.
func (c *Client) OpenKey(path string) (*Key, error) {
	if c.root == (wire.HKey{}) {
		root, err := call[wire.GetRootKeyOut](c, 28, &wire.GetRootKeyIn{DesiredAccess: maxAllowed})
		if err != nil {
			return nil, fmt.Errorf("root key: %w", err)
		}
		c.root = root.Key
	}
	if path == "" {
		return &Key{c, c.root}, nil
	}
	out, err := call[wire.OpenKeyOut](c, 30, &wire.OpenKeyIn{Key: c.root, SubKey: path, DesiredAccess: maxAllowed})
	if err != nil {
		return nil, fmt.Errorf("key %q: %w", path, err)
	}
	return &Key{c, out.Key}, nil
}

// CreateKey creates a key and its missing parents. If the key exists, CreateKey opens it.
func (c *Client) CreateKey(path string) (*Key, error) {
	root, err := c.OpenKey("")
	if err != nil {
		return nil, err
	}
	out, err := call[wire.CreateKeyOut](c, 29, &wire.CreateKeyIn{Key: root.h, SubKey: path, DesiredAccess: maxAllowed})
	if err != nil {
		return nil, fmt.Errorf("key %q: %w", path, err)
	}
	return &Key{c, out.Key}, nil
}

// DeleteKey deletes a key that has no sub-keys.
func (c *Client) DeleteKey(path string) error {
	root, err := c.OpenKey("")
	if err != nil {
		return err
	}
	_, err = call[wire.Result](c, 35, &wire.DeleteKeyIn{Key: root.h, SubKey: path})
	if unexplained(err, accessDenied) { // also for a key that is not empty ([MS-CMRP] 3.1.4.2.36)
		if k, e := c.OpenKey(path); e == nil {
			if below, e := k.SubKeys(); e == nil && len(below) > 0 {
				return fmt.Errorf("key %q has sub-keys: delete them first", path)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", path, err)
	}
	return nil
}

// Close releases the key's handle. The shared root handle stays open.
func (k *Key) Close() error {
	if k.h == k.c.root {
		return nil
	}
	_, err := call[closeOut](k.c, 37, &handleIn{ndr.Handle(k.h)})
	return err
}

// SubKeys lists the names of the sub-keys.
func (k *Key) SubKeys() ([]string, error) {
	var names []string
	for i := uint32(0); ; i++ {
		out, err := call[wire.EnumKeyOut](k.c, 31, &wire.EnumKeyIn{Key: k.h, Index: i})
		if err == noMoreItems { //nolint:errorlint // as call returns it
			return names, nil
		}
		if err != nil {
			return nil, err
		}
		names = append(names, out.KeyName)
	}
}

// Values lists the values.
func (k *Key) Values() ([]Value, error) {
	var values []Value
	size := uint32(4096)
	for i := uint32(0); ; {
		out, err := call[wire.EnumValueOut](k.c, 36, &wire.EnumValueIn{Key: k.h, Index: i, DataSize: size})
		switch {
		case err == noMoreItems: //nolint:errorlint // as call returns it
			return values, nil
		case err == moreData && out.TotalSize > size: //nolint:errorlint // as call returns it
			size = out.TotalSize
			continue
		case err != nil:
			return nil, err
		}
		values = append(values, Value{out.ValueName, out.Type, out.Data[:min(uint32(len(out.Data)), out.DataSize)]})
		i++
	}
}

// Modified returns the time of the key's last change, or the zero time if the server has none.
func (k *Key) Modified() (time.Time, error) {
	out, err := call[wire.QueryInfoKeyOut](k.c, 38, &wire.QueryInfoKeyIn{Key: k.h})
	if err != nil || out.LastWriteTime == (wire.FileTime{}) {
		return time.Time{}, err
	}
	return timeOf(uint64(out.LastWriteTime.High)<<32 | uint64(out.LastWriteTime.Low)), nil
}

// Set sets a value.
func (k *Key) Set(v Value) error {
	_, err := call[wire.Result](k.c, 32, &wire.SetValueIn{Key: k.h, ValueName: v.Name, Type: v.Type, Data: v.Data, DataSize: uint32(len(v.Data))})
	if strings.EqualFold(v.Name, "Name") {
		return explainNameValue(err, v.Data)
	}
	return err
}

// Delete deletes a value.
func (k *Key) Delete(name string) error {
	_, err := call[wire.Result](k.c, 33, &wire.DeleteValueIn{Key: k.h, ValueName: name})
	return err
}

// registryTypes maps registry value types to the property types with the same text form.
var registryTypes = []struct {
	reg    uint32
	syntax proplist.Syntax
}{
	{1, proplist.SyntaxSZ},
	{2, proplist.SyntaxExpandSZ},
	{7, proplist.SyntaxMultiSZ},
	{4, proplist.SyntaxDWord},
	{11, proplist.SyntaxULarge},
	{3, proplist.SyntaxBinary},
}

// Storable reports whether a cluster registry can hold values of a type ([MS-CMRP] 3.1.4.2.33).
func Storable(valueType uint32) bool {
	for _, t := range registryTypes {
		if t.reg == valueType {
			return true
		}
	}
	return false
}

// Property converts the value to a Property, which can format its type and data.
func (v *Value) Property() *Property {
	for _, t := range registryTypes {
		if t.reg == v.Type {
			return &Property{Name: v.Name, Syntax: t.syntax, Data: v.Data}
		}
	}
	return &Property{Name: v.Name, Syntax: proplist.SyntaxBinary, Data: v.Data}
}

// ValueOf builds a value from a type name, as SyntaxOf accepts it, and text, as SetText accepts it.
func ValueOf(name, kind, text string) (*Value, error) {
	syntax, err := SyntaxOf(kind)
	if err != nil {
		return nil, err
	}
	p := &Property{Name: name, Syntax: syntax}
	if err := p.SetText(text); err != nil {
		return nil, err
	}
	for _, t := range registryTypes {
		if t.syntax == syntax {
			return &Value{name, t.reg, p.Data}, nil
		}
	}
	return nil, fmt.Errorf("a registry value cannot be of type %s; allowed: string, expand, list, dword, qword, binary", kind)
}
