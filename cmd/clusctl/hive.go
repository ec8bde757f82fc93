package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"clusd/clusdb/regf"
	"clusd/clusdb/regfile"
	"clusd/opnums/client"
)

// writeHive writes a tree as a hive. It reads the time and the security descriptor of each key.
func writeHive(w io.Writer, c *client.Client, t *client.Tree) error {
	root, err := hiveKey(c, t)
	if err != nil {
		return err
	}
	return regf.Write(w, root)
}

func hiveKey(c *client.Client, t *client.Tree) (*regf.Key, error) {
	k := &regf.Key{Name: cmp.Or(t.Path[strings.LastIndexByte(t.Path, '\\')+1:], "Cluster")}
	open, err := c.OpenKey(t.Path)
	if err != nil {
		return nil, err
	}
	if k.Modified, err = open.Modified(); err == nil {
		k.Security, err = open.Security()
	}
	if err = cmp.Or(err, open.Close()); err != nil {
		return nil, fmt.Errorf("key %q: %w", t.Path, err)
	}
	for _, v := range t.Values {
		k.Values = append(k.Values, regf.Value(v))
	}
	for _, sub := range t.Keys {
		switch subKey, failed := hiveKey(c, sub); {
		case failed == nil:
			k.SubKeys = append(k.SubKeys, subKey)
		case !client.Gone(failed):
			return nil, failed
		}
	}
	return k, nil
}

// walkHive calls visit for a key and each key below it, parents first.
func walkHive(path string, k *regf.Key, visit func(path string, k *regf.Key)) {
	visit(path, k)
	for _, sub := range k.SubKeys {
		walkHive(path+`\`+sub.Name, sub, visit)
	}
}

// maxRegFileKeys limits the keys that a registry file may name, including the parents in its paths.
const maxRegFileKeys = 1_000_000

// treeOfRegFile arranges the sections of an exported registry file as a tree.
func treeOfRegFile(sections []regfile.Key) (*regf.Key, error) {
	type child struct {
		parent *regf.Key
		folded string
	}
	root, keys, valueAt := &regf.Key{Name: "Cluster"}, map[child]*regf.Key{}, map[child]int{}
	for _, section := range sections {
		k := root
		for name := range strings.FieldsFuncSeq(section.Path, func(r rune) bool { return r == '\\' }) {
			at := child{k, regf.FoldName(name)}
			if keys[at] == nil {
				keys[at] = &regf.Key{Name: name}
				k.SubKeys = append(k.SubKeys, keys[at])
			}
			if k = keys[at]; len(keys) > maxRegFileKeys {
				return nil, fmt.Errorf("it has more than %d keys", maxRegFileKeys)
			}
		}
		deletes := section.Delete
		for _, v := range section.Values {
			at := child{k, regf.FoldName(v.Name)}
			if _, repeated := valueAt[at]; !repeated {
				valueAt[at], k.Values = len(k.Values), append(k.Values, regf.Value{})
			}
			k.Values[valueAt[at]], deletes = regf.Value{Name: v.Name, Type: v.Type, Data: v.Data}, deletes || v.Delete
		}
		if deletes {
			return nil, fmt.Errorf("it is not an export, because it deletes key %q or one of its values", section.Path)
		}
	}
	return root, nil
}
