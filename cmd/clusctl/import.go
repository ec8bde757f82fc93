package main

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/archive"
	"clusd/clusdb/regf"
	"clusd/clusdb/regfile"
	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/manifest"
	"clusd/cmd/clusctl/internal/pacemaker"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/internal/usertext"
	"clusd/internal/yamltext"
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
input.

This command is experimental: it has not been tested with the database of a Windows cluster.`,
		Args: takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			convert, limit := importRegistry, regf.MaxSize
			if cib {
				convert, limit = importCIB, pacemaker.MaxSize
			}
			data, err := usertext.Load(cmd.InOrStdin(), args[0], limit)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			result, err := convert(data)
			if err != nil {
				return exit.With(exit.Usage, usertext.InFile(args[0], err))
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
}

func importCIB(data []byte) (*imported, error) {
	m, notes, err := pacemaker.Convert(data)
	if err != nil {
		return nil, err
	}
	result := &imported{manifest: m, groups: len(m.Groups)}
	for _, n := range notes {
		result.notes = append(result.notes, n.String())
	}
	return result, nil
}

// importRegistry converts a cluster's registry to a manifest with notes.
func importRegistry(data []byte) (*imported, error) {
	root, err := parseRegistry(data)
	if err != nil {
		return nil, err
	}
	saved, err := manifest.FromRegistry(root)
	if err != nil {
		return nil, err
	}
	m, notes := saved.Import()
	return &imported{m, len(m.Groups), notes}, nil
}

// parseRegistry reads a hive, a backup or a registry file.
func parseRegistry(data []byte) (*regf.Key, error) {
	if regf.IsHive(data) {
		return regf.Read(data)
	}
	switch b, err := archive.Read(bytes.NewReader(data)); {
	case err == nil:
		return hiveOfBackup(b)
	case !errors.Is(err, archive.ErrNotArchive):
		return nil, err
	case len(data) > maxRegFile:
		return nil, fmt.Errorf("it is not a hive or a backup, and a registry file may have only %d MiB", maxRegFile>>20)
	}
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
	for _, note := range im.notes {
		fmt.Fprintf(&b, "# - %s\n", printable.String(note))
	}
	if _, err = fmt.Fprint(cmd.OutOrStdout(), b.String(), string(text)); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Groups: %d. Notes about what is left out or needs editing: %d, at the top of the output.\n", im.groups, len(im.notes))
	return nil
}
