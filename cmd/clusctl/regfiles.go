package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/regfile"
	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
)

func (a *app) regExportCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "export [KEY] [FILE]",
		Short: "Export a key and its subtree in regedit's format",
		Long:  "Export a key and its subtree in regedit's format, to FILE or to standard output. Use / as KEY for the whole registry.",
		Args:  upTo("KEY", "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := ""
			if len(args) > 0 {
				path = keyPath(args[0])
			}
			var b bytes.Buffer
			err := a.run(cmd.Context(), func(c *client.Client) error {
				t, err := c.ReadTree(path)
				if err != nil {
					return err
				}
				b.Reset()
				return regfile.Write(&b, keysOf(nil, t))
			})
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return os.WriteFile(args[1], b.Bytes(), 0o600)
			}
			_, err = b.WriteTo(cmd.OutOrStdout())
			return err
		},
	})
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

func readRegFile(stdin io.Reader, path string) ([]regfile.Key, error) {
	var text []byte
	var err error
	if path == "-" {
		text, err = io.ReadAll(stdin)
	} else {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	keys, err := regfile.Read(text)
	if err != nil {
		return nil, exit.Usagef("%s: %w", path, err)
	}
	return keys, nil
}

func (a *app) regImportCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import a registry file atomically",
		Long: `Import a registry file atomically. The command prints the changes and asks for confirmation. Keys
and values that are not in the file stay unchanged. The keys of objects are imported as plain
registry data: use apply to create groups and resources.`,
		Args: takes("FILE"),
	}
	dry := dryRun(cmd)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		keys, err := readRegFile(cmd.InOrStdin(), args[0])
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
		d.print(cmd.OutOrStdout())
		switch {
		case len(d.commands) == 0:
			fmt.Fprintln(cmd.OutOrStdout(), "Nothing to do.")
			return nil
		case *dry:
			return nil
		case !yes:
			if err := confirm(cmd.Context(), fmt.Sprintf("Make these %d changes?", len(d.lines))); err != nil {
				return err
			}
		}
		return a.run(cmd.Context(), func(c *client.Client) error { return c.Batch(d.commands) })
	}
	return cmd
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
			keys, err := readRegFile(cmd.InOrStdin(), args[0])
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
				return exit.Errorf(exit.Unhealthy, "%d differences", len(d.lines))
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
		if _, seen := have[strings.ToLower(k.Path)]; seen && !k.Delete {
			continue
		}
		t, err := c.ReadTree(k.Path)
		if client.Gone(err) {
			have[strings.ToLower(k.Path)] = nil
			continue
		}
		if err != nil {
			return d, err
		}
		remember(have, t)
	}
	named := map[string]bool{}
	for i := range keys {
		if exact && keys[i].Delete {
			continue // the loop below reports keys that are not in the file
		}
		named[strings.ToLower(keys[i].Path)] = true
		d.key(have, &keys[i], exact)
	}
	if exact {
		for _, path := range sortedKeys(have) {
			if t := have[path]; t != nil && !named[path] {
				d.lines = append(d.lines, regLine{mark: '-', key: t.Path})
			}
		}
	}
	return d, nil
}

func remember(have map[string]*client.Tree, t *client.Tree) {
	have[strings.ToLower(t.Path)] = t
	for _, sub := range t.Keys {
		remember(have, sub)
	}
}

func sortedKeys[V any](m map[string]V) []string {
	var list []string
	for k := range m {
		list = append(list, k)
	}
	slices.Sort(list)
	return list
}

// key adds the changes for one key of the file. It applies them to have, because a file may name a
// key several times, often to delete and recreate it.
func (d *regDiff) key(have map[string]*client.Tree, k *regfile.Key, exact bool) {
	if k.Delete {
		d.remove(have, k.Path)
		return
	}
	path := strings.ToLower(k.Path)
	t := have[path]
	if t == nil {
		d.lines = append(d.lines, regLine{mark: '+', key: k.Path})
		d.goTo(k.Path)
		t = &client.Tree{Path: k.Path}
		have[path] = t
	}
	for i := range k.Values {
		d.setValue(t, k, &k.Values[i])
	}
	if !exact {
		return
	}
	for i := range t.Values {
		v := &t.Values[i]
		if !slices.ContainsFunc(k.Values, func(w regfile.Value) bool { return strings.EqualFold(w.Name, v.Name) }) {
			d.lines = append(d.lines, regLine{'-', k.Path, &v.Name, shown(v), ""})
		}
	}
}

func shown(v *client.Value) string {
	p := v.Property()
	return p.Kind() + " " + p.Text()
}

func (d *regDiff) setValue(t *client.Tree, k *regfile.Key, v *regfile.Value) {
	i := slices.IndexFunc(t.Values, func(w client.Value) bool { return strings.EqualFold(w.Name, v.Name) })
	line := regLine{mark: '+', key: k.Path, value: &v.Name}
	if i >= 0 {
		line.mark, line.old = '~', shown(&t.Values[i])
	}
	if v.Delete {
		if i < 0 {
			return
		}
		line.mark = '-'
		d.goTo(k.Path)
		d.commands = append(d.commands, client.Command{Type: client.BatchDeleteValue, Name: v.Name})
		t.Values = slices.Delete(t.Values, i, i+1)
	} else {
		if i >= 0 && t.Values[i].Type == v.Type && bytes.Equal(t.Values[i].Data, v.Data) {
			return
		}
		line.new = shown(&client.Value{Type: v.Type, Data: v.Data})
		d.goTo(k.Path)
		d.commands = append(d.commands, client.Command{Type: client.BatchSetValue, Name: v.Name, Kind: v.Type, Data: v.Data})
		now := client.Value{Name: v.Name, Type: v.Type, Data: v.Data}
		if i >= 0 {
			t.Values[i] = now
		} else {
			t.Values = append(t.Values, now)
		}
	}
	d.lines = append(d.lines, line)
}

// goTo makes path the current key of the batch and creates it if necessary. A batch starts at the
// root.
func (d *regDiff) goTo(path string) {
	if path == "" && !d.hasKey || d.hasKey && strings.EqualFold(d.at, path) {
		return
	}
	d.at, d.hasKey = path, true
	d.commands = append(d.commands, client.Command{Type: client.BatchCreateKey, Name: path})
}

// remove deletes a key and its subtree, deepest keys first.
func (d *regDiff) remove(have map[string]*client.Tree, path string) {
	path = strings.ToLower(path)
	for _, at := range slices.Backward(sortedKeys(have)) {
		t := have[at]
		if t == nil || at != path && !strings.HasPrefix(at, path+`\`) {
			continue
		}
		delete(have, at)
		d.lines = append(d.lines, regLine{mark: '-', key: t.Path})
		d.commands = append(d.commands, client.Command{Type: client.BatchDeleteKey, Name: t.Path})
		d.at, d.hasKey = "", false
	}
}
