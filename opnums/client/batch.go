package client

import (
	"encoding/binary"
	"fmt"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Commands of a batch ([MS-CMRP] 2.2.2.8).
const (
	BatchSetValue    = 1
	BatchCreateKey   = 2 // and go on there
	BatchDeleteKey   = 3
	BatchDeleteValue = 4
)

// Command is one command of a batch. The name of a key is its path from the root.
type Command struct {
	Type uint32
	Name string
	Kind uint32 // REG_SZ and so on, of a value
	Data []byte
}

// Batch changes the registry: all of the commands are done, or none.
func (c *Client) Batch(commands []Command) error {
	root, err := c.OpenKey("")
	if err != nil {
		return err
	}
	le := binary.LittleEndian
	data := le.AppendUint32(nil, 1) // version of the format, [MS-CMRP] 2.2.3.17
	for _, x := range commands {
		name := proplist.AppendText(nil, x.Name)
		data = le.AppendUint32(le.AppendUint32(le.AppendUint32(data, x.Type), x.Kind), uint32(len(name)))
		data = append(le.AppendUint32(append(data, name...), uint32(len(x.Data))), x.Data...)
		data = append(data, make([]byte, len(x.Data)&1)...)
	}
	out, err := call[wire.ExecuteBatchOut](c, 113, &wire.ExecuteBatchIn{Key: root.h, DataSize: uint32(len(data)), Data: data})
	if err == nil {
		return nil
	}
	if out != nil && out.FailedCommand > 0 && int(out.FailedCommand) <= len(commands) {
		return fmt.Errorf("nothing is changed, for %q does not work: %w", commands[out.FailedCommand-1].Name, err)
	}
	return err
}

// Tree is a key with its values and all below it.
type Tree struct {
	Path   string // from the root
	Values []Value
	Keys   []*Tree
}

// ReadTree reads a key and all below it. What changes meanwhile may be seen or not.
func (c *Client) ReadTree(path string) (*Tree, error) {
	t := &Tree{Path: path}
	names, err := c.readKey(t)
	if err != nil {
		return nil, err
	}
	read := map[string]bool{}
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		if read[name] {
			continue
		}
		read[name] = true
		if path != "" {
			name = path + `\` + name
		}
		sub, err := c.ReadTree(name)
		if err == nil {
			t.Keys = append(t.Keys, sub)
			continue
		}
		if !Gone(err) {
			return nil, err
		}
		if names, err = c.readKey(t); err != nil { // they are listed by numbers: the next one took that of this one, and may have been left out
			return nil, err
		}
	}
	return t, nil
}

// readKey reads the values of a key, and the names of its sub-keys. It leaves no handle open, of which servers give only so many.
func (c *Client) readKey(t *Tree) (subKeys []string, err error) {
	k, err := c.OpenKey(t.Path)
	if err != nil {
		return nil, err
	}
	if t.Values, err = k.Values(); err != nil {
		return nil, err
	}
	if subKeys, err = k.SubKeys(); err != nil {
		return nil, err
	}
	return subKeys, k.Close()
}
