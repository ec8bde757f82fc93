package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/archive"
	"clusd/clusdb/regf"
	"clusd/clusdb/regfile"
	"clusd/cmd/clusctl/internal/pacemaker"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/manifest"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/internal/text/yamltext"
)

func (a *app) importCommand() *cobra.Command {
	var cib bool
	cmd := a.plain(&cobra.Command{
		Use:   "import [--pacemaker] FILE",
		Short: "Print another cluster's groups as a YAML file for apply (experimental)",
		Long: `Convert another cluster's database to a YAML file for apply. The command contacts no cluster.
Comments at the top list all that it leaves out and what you must edit. No group is declared online.

FILE is a hive from "reg save HKLM\Cluster FILE", a file from "reg export HKLM\Cluster FILE", or an
unencrypted backup of clusd. With --pacemaker it is a CIB from "cibadmin --query". Use - for standard
input. Convert a CIB on a machine that has its agents: the command reads their meta-data.

This command is experimental: it has not been tested with the database of a Windows cluster.`,
		Args: takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			convert := importRegistry
			if cib {
				convert = importCIB
			}
			result, err := convert(cmd.InOrStdin(), args[0])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return result.print(cmd)
		},
	}, "yaml")
	cmd.Flags().BoolVar(&cib, "pacemaker", false, "FILE is Pacemaker's configuration in XML")
	return cmd
}

// imported is a manifest from another cluster, with notes about what it lacks.
type imported struct {
	manifest any
	groups   int
	notes    []string
	headings map[int]string // by the index of the first note below each
}

func importCIB(stdin io.Reader, path string) (*imported, error) {
	data, err := usertext.Load(stdin, path, pacemaker.MaxSize)
	if err != nil {
		return nil, err
	}
	m, notes, err := pacemaker.ConvertFor(data, pacemaker.InstalledMetadata)
	if err != nil {
		return nil, usertext.InFile(path, err)
	}
	result := &imported{manifest: m, groups: len(m.Groups), headings: map[int]string{}}
	for i, n := range notes {
		if i == 0 || n.Kind != notes[i-1].Kind {
			result.headings[i] = n.Kind.Heading()
		}
		result.notes = append(result.notes, n.String())
	}
	return result, nil
}

// importRegistry converts a cluster's registry to a manifest with notes.
func importRegistry(stdin io.Reader, path string) (*imported, error) {
	saved, err := loadRegistry(stdin, path)
	if err != nil {
		return nil, err
	}
	m, notes := saved.Import()
	return &imported{manifest: m, groups: len(m.Groups), notes: notes}, nil
}

// loadRegistry reads the objects in a hive, a backup or a registry file. Errors name the file.
func loadRegistry(stdin io.Reader, path string) (saved *manifest.Saved, err error) {
	f, err := usertext.Open(stdin, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var root *regf.Key
	head, err := f.Head()
	switch {
	case err != nil:
		return nil, err
	case regf.IsHive(head):
		root, err = regf.Load(f)
	case archive.Begins(head):
		saved, err = loadBackupObjects(f)
	default:
		text, unread := f.Text(maxRegFile)
		if unread != nil {
			return nil, fmt.Errorf("%w; it is not a hive or a backup either", unread)
		}
		root, err = parseRegistry(text)
	}
	if err == nil && saved == nil {
		saved, err = manifest.FromRegistry(root)
	}
	if err != nil {
		return nil, usertext.InFile(path, err)
	}
	return saved, nil
}

func loadBackupObjects(r io.Reader) (*manifest.Saved, error) {
	b, err := archive.Read(r)
	if err != nil {
		return nil, err
	}
	objects, err := manifest.FromBackup(b)
	if err != nil {
		return nil, err
	}
	return objects.Saved, nil
}

// parseRegistry reads the text of a registry file.
func parseRegistry(data []byte) (*regf.Key, error) {
	sections, err := regfile.Read(data)
	if err != nil {
		return nil, err
	}
	return treeOfRegFile(sections)
}

// print prints the manifest below its notes.
func (im *imported) print(cmd *cobra.Command) error {
	text, err := yamltext.Marshal(im.manifest)
	if err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString("# clusctl import is experimental. Review this file before you apply it.\n")
	for i, note := range im.notes {
		if heading := im.headings[i]; heading != "" {
			fmt.Fprintf(&b, "#\n# %s:\n", heading)
		}
		fmt.Fprintf(&b, "# - %s\n", printable.String(note))
	}
	if _, err = fmt.Fprint(cmd.OutOrStdout(), b.String(), string(text)); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Groups: %d. Notes about what is left out or needs editing: %d, at the top of the output.\n", im.groups, len(im.notes))
	return nil
}
