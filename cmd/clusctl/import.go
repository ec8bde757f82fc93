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
	"clusd/cmd/clusctl/internal/printable"
	"clusd/internal/usertext"
)

func (a *app) importCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "import FILE",
		Short: "Print another cluster's groups as a YAML file for apply (experimental)",
		Long: `Convert another cluster's database to a YAML file for apply. The command contacts no cluster.
Comments at the top list all that it leaves out and what you must edit. No group is declared online.

FILE is a hive from "reg save HKLM\Cluster FILE", a file from "reg export HKLM\Cluster FILE", or an
unencrypted backup of clusd. Use - for standard input.

This command is experimental: it has not been tested with the database of a Windows cluster.`,
		Args: takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := usertext.Load(cmd.InOrStdin(), args[0], regf.MaxSize)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			m, notes, err := importRegistry(data)
			if err != nil {
				return exit.With(exit.Usage, usertext.InFile(args[0], err))
			}
			return printImport(cmd, m, notes)
		},
	}, "yaml")
}

// importRegistry converts a cluster's registry to a manifest with notes.
func importRegistry(data []byte) (*manifest.Manifest, []string, error) {
	root, err := parseRegistry(data)
	if err != nil {
		return nil, nil, err
	}
	saved, err := manifest.FromRegistry(root)
	if err != nil {
		return nil, nil, err
	}
	m, notes := saved.Import()
	return m, notes, nil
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

// printImport prints an imported manifest, whatever its source, below its notes.
func printImport(cmd *cobra.Command, m *manifest.Manifest, notes []string) error {
	text, err := m.Text()
	if err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString("# clusctl import is experimental. Review this file before you apply it.\n")
	for _, note := range notes {
		fmt.Fprintf(&b, "# - %s\n", printable.String(note))
	}
	if _, err = fmt.Fprint(cmd.OutOrStdout(), b.String(), text); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Groups: %d. Notes about what is left out or needs editing: %d, at the top of the output.\n", len(m.Groups), len(notes))
	return nil
}
