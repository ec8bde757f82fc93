package main

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/regfile"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

func (a *app) regExportCommand() *cobra.Command {
	var hive bool
	cmd := a.plain(&cobra.Command{
		Use:   "export [KEY] [FILE]",
		Short: "Export a key and its subtree in regedit's format",
		Long:  "Export a key and its subtree in regedit's format, to FILE or to standard output. Use / as KEY for the whole registry.",
		Args:  upTo("KEY", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := ""
			if len(args) > 0 {
				path = keyPath(args[0])
			}
			if hive && len(args) < 2 {
				return exit.Usagef("a hive is binary, so --hive needs KEY and FILE")
			}
			var b bytes.Buffer
			err := a.run(cmd.Context(), func(c *client.Client) error {
				t, err := c.ReadTree(path)
				if err != nil {
					return err
				}
				if b.Reset(); hive {
					return writeHive(&b, c, t)
				}
				keys := keysOf(nil, t)
				if i := slices.IndexFunc(keys, func(k regfile.Key) bool { return strings.ContainsAny(k.Path, "\r\n") }); i >= 0 {
					return fmt.Errorf("key %q has a line break in its name, which a registry file cannot hold", keys[i].Path)
				}
				return regfile.Write(&b, keys)
			})
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return os.WriteFile(args[1], b.Bytes(), 0o600)
			}
			return a.screen(cmd).raw(b.String())
		},
	})
	cmd.Flags().BoolVar(&hive, "hive", false, `write a binary hive with KEY as its root, as "reg save" does on Windows`)
	return cmd
}

// keysOf flattens a tree.
func keysOf(keys []regfile.Key, t *client.Tree) []regfile.Key {
	k := regfile.Key{Path: t.Path}
	for _, v := range t.Values {
		k.Values = append(k.Values, regfile.Value{Name: v.Name, Type: v.Type, Data: v.Data})
	}
	keys = append(keys, k)
	for _, sub := range t.Keys {
		keys = keysOf(keys, sub)
	}
	return keys
}

// maxRegFile limits the size of a registry file, in bytes.
const maxRegFile = 64 << 20

// readRegFile reads a registry file. The path "-" selects stdin.
func readRegFile(stdin io.Reader, path string, check func(regfile.Value) error) ([]regfile.Key, error) {
	data, err := usertext.Load(stdin, path, maxRegFile)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	keys, err := regfile.ReadChecked(data, check)
	if err != nil {
		return nil, exit.With(exit.Usage, usertext.InFile(path, err))
	}
	return keys, nil
}

// checkStorable refuses a value that the cluster would refuse because of its type.
func checkStorable(v regfile.Value) error {
	if v.Delete || client.Storable(v.Type) {
		return nil
	}
	return fmt.Errorf("a cluster registry cannot store type hex(%x); allowed: text, dword, hex, hex(2), hex(7), hex(b)", v.Type)
}

func (a *app) regImportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import a registry file atomically",
		Long: `Import a registry file atomically. The command prints the changes and asks for confirmation. Keys
and values that are not in the file stay unchanged. The keys of objects are imported as plain
registry data: use apply to create groups and resources.`,
		Args: takes("FILE"),
	}
	dryRun(cmd)
	yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		keys, err := readRegFile(cmd.InOrStdin(), args[0], checkStorable)
		if err != nil {
			return err
		}
		var d regDiff
		if err := a.run(cmd.Context(), func(c *client.Client) (err error) {
			d, err = compare(c, keys, false)
			return err
		}); err != nil {
			return err
		}
		return a.changeRegistry(cmd, &d)
	}
	return cmd
}

// changeRegistry prints the changes, asks for confirmation, and makes them atomically.
func (a *app) changeRegistry(cmd *cobra.Command, d *regDiff) error {
	if d.print(cmd.OutOrStdout()); len(d.commands) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "Nothing to do.")
		return nil
	}
	return a.change(cmd, fmt.Sprintf("Make these %d changes?", len(d.lines)), described("", func(c *client.Client) error { return c.Batch(d.commands) }))
}

func (a *app) regDiffCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "diff FILE",
		Short: "Show how the registry differs from a registry file",
		Long: fmt.Sprintf(`Show how the registry differs from a registry file, within the file's topmost keys.
"-" marks an entry that is only in the file, "+" one that is only in the registry, and "~" one that
differs. The exit code is %d when there is a difference.`, exit.Unhealthy),
		Args: takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			keys, err := readRegFile(cmd.InOrStdin(), args[0], func(regfile.Value) error { return nil })
			if err != nil {
				return err
			}
			var d regDiff
			if err := a.run(cmd.Context(), func(c *client.Client) (err error) {
				d, err = compare(c, keys, true)
				return err
			}); err != nil {
				return err
			}
			for i := range d.lines { // the file is the older side
				d.lines[i].mark = map[byte]byte{'+': '-', '-': '+', '~': '~'}[d.lines[i].mark]
				d.lines[i].old, d.lines[i].new = d.lines[i].new, d.lines[i].old
			}
			d.print(cmd.OutOrStdout())
			if len(d.lines) > 0 {
				return exit.Errorf(exit.Unhealthy, "%s", plural(len(d.lines), "difference"))
			}
			return nil
		},
	})
}

// regDiff holds the changes that make the registry match a file, as lines for the user and as batch
// commands.
type regDiff struct {
	lines    []regLine
	commands []client.Command
	at       string // current key of the batch
	hasKey   bool   // whether at is set

	have   map[string]*client.Tree                  // by lower-case path; nil if the key does not exist
	paths  []string                                 // the keys of have, sorted
	values map[*client.Tree]map[string]client.Value // by lower-case name, with the changes so far
}

type regLine struct {
	mark     byte // + created, - deleted, ~ changed
	key      string
	value    *string // nil: the key itself
	old, new string
}

func (d *regDiff) print(w io.Writer) {
	for _, l := range d.lines {
		fmt.Fprintf(w, "%c %s", l.mark, printable.String(l.key))
		if l.value != nil {
			fmt.Fprintf(w, " %s", strconv.Quote(*l.value))
			switch l.mark {
			case '+':
				fmt.Fprintf(w, " = %s", printable.String(l.new))
			case '-':
				fmt.Fprintf(w, " = %s", printable.String(l.old))
			default:
				fmt.Fprintf(w, ": %s -> %s", printable.String(l.old), printable.String(l.new))
			}
		}
		fmt.Fprintln(w)
	}
}

// compare compares each key of a file with the registry. With exact, it also reports keys and
// values below the file's topmost keys that are not in the file.
func compare(c *client.Client, keys []regfile.Key, exact bool) (d regDiff, err error) {
	have := map[string]*client.Tree{}
	for _, k := range keys {
		if _, seen := have[naming.Fold(k.Path)]; seen && !k.Delete {
			continue
		}
		t, err := c.ReadTree(k.Path)
		if client.Gone(err) {
			have[naming.Fold(k.Path)] = nil
			continue
		}
		if err != nil {
			return d, err
		}
		remember(have, t)
	}
	d.have, d.paths, d.values = have, sortedKeys(have), map[*client.Tree]map[string]client.Value{}
	named := map[string]map[string]bool{} // the file's value names, by key; all in lower case
	for i := range keys {
		k := &keys[i]
		if exact && k.Delete {
			continue // extras reports the keys that are not in the file
		}
		d.key(k)
		path := naming.Fold(k.Path)
		if named[path] == nil {
			named[path] = map[string]bool{}
		}
		for _, v := range k.Values {
			named[path][naming.Fold(v.Name)] = true
		}
	}
	if exact {
		d.extras(named)
		slices.SortStableFunc(d.lines, func(a, b regLine) int { return strings.Compare(naming.Fold(a.key), naming.Fold(b.key)) })
	}
	return d, nil
}

// extras adds lines for the keys and values of the registry that the file does not name.
func (d *regDiff) extras(named map[string]map[string]bool) {
	for _, path := range d.paths {
		switch t := d.have[path]; {
		case t == nil:
		case named[path] == nil:
			d.lines = append(d.lines, regLine{mark: '-', key: t.Path})
		default:
			for i := range t.Values {
				if v := &t.Values[i]; !named[path][naming.Fold(v.Name)] {
					d.lines = append(d.lines, regLine{'-', t.Path, &v.Name, shown(v), ""})
				}
			}
		}
	}
}

func remember(have map[string]*client.Tree, t *client.Tree) {
	have[naming.Fold(t.Path)] = t
	for _, sub := range t.Keys {
		remember(have, sub)
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// key adds the changes for one key of the file. It also applies them to d.have and d.values,
// because a file may name a key several times, often to delete and recreate it.
func (d *regDiff) key(k *regfile.Key) {
	path := naming.Fold(k.Path)
	if k.Delete {
		d.remove(path)
		return
	}
	t := d.have[path]
	if t == nil {
		d.lines = append(d.lines, regLine{mark: '+', key: k.Path})
		d.goTo(k.Path)
		t = &client.Tree{Path: k.Path}
		d.have[path] = t
	}
	if d.values[t] == nil {
		d.values[t] = map[string]client.Value{}
		for _, v := range t.Values {
			d.values[t][naming.Fold(v.Name)] = v
		}
	}
	for i := range k.Values {
		d.setValue(d.values[t], k, &k.Values[i])
	}
}

func shown(v *client.Value) string {
	p := v.Property()
	return p.Kind() + " " + p.Text()
}

func (d *regDiff) setValue(values map[string]client.Value, k *regfile.Key, v *regfile.Value) {
	name := naming.Fold(v.Name)
	old, exists := values[name]
	if v.Delete && !exists || !v.Delete && exists && old.Type == v.Type && bytes.Equal(old.Data, v.Data) {
		return
	}
	line := regLine{mark: '+', key: k.Path, value: &v.Name}
	if exists {
		line.mark, line.old = '~', shown(&old)
	}
	d.goTo(k.Path)
	if v.Delete {
		line.mark = '-'
		delete(values, name)
		d.commands = append(d.commands, client.Command{Type: client.BatchDeleteValue, Name: v.Name})
	} else {
		now := client.Value{Name: v.Name, Type: v.Type, Data: v.Data}
		values[name], line.new = now, shown(&now)
		d.commands = append(d.commands, client.Command{Type: client.BatchSetValue, Name: v.Name, Kind: v.Type, Data: v.Data})
	}
	d.lines = append(d.lines, line)
}

// goTo makes path the current key of the batch and creates it if necessary. A batch starts at the
// root.
func (d *regDiff) goTo(path string) {
	if path == "" && !d.hasKey || d.hasKey && naming.Equal(d.at, path) {
		return
	}
	d.at, d.hasKey = path, true
	d.commands = append(d.commands, client.Command{Type: client.BatchCreateKey, Name: path})
}

// remove deletes the key with the given lower-case path and its subtree, deepest keys first.
func (d *regDiff) remove(path string) {
	first, _ := slices.BinarySearch(d.paths, path+`\`)
	end, _ := slices.BinarySearch(d.paths, path+`]`) // the character after the backslash
	for _, at := range slices.Backward(append([]string{path}, d.paths[first:end]...)) {
		t := d.have[at]
		if t == nil {
			continue
		}
		d.have[at] = nil
		d.lines = append(d.lines, regLine{mark: '-', key: t.Path})
		d.commands = append(d.commands, client.Command{Type: client.BatchDeleteKey, Name: t.Path})
		d.at, d.hasKey = "", false
	}
}
