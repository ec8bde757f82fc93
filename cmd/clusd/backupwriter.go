package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func backupStateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state --config FILE",
		Short: "Show whether this machine belongs to a cluster, and whether its node runs",
		Long: `Show the state that GetNodeClusterState reports on Windows: 1 (not configured),
3 (not running) or 19 (running). The exit code is 0 in all three states.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	format := cmd.Flags().StringP("output", "o", "text", "text or json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *format != "text" && *format != "json" {
			return exit.Errorf(exit.Usage, "--output: %q is not allowed; allowed: text, json", *format)
		}
		c, err := config.Load(*path)
		if _, statErr := os.Stat(*path); errors.Is(statErr, fs.ErrNotExist) && !cmd.Flags().Changed("config") {
			c, err = config.Salvage(*path), nil // the package installs no configuration
		}
		if err != nil {
			return err
		}
		s, err := node.DetectCluster(cmd.Context(), c)
		if err != nil {
			return err
		}
		if *format == "json" {
			return printIndented(cmd.OutOrStdout(), s)
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), clusterStateText(s))
		return err
	}
	return cmd
}

func clusterStateText(s node.ClusterState) string {
	text := fmt.Sprintf("%d %s", s.State, s.Meaning)
	if s.Cluster != "" {
		text += ", cluster " + s.Cluster
	}
	switch {
	case s.Witness:
		text += ", witness"
	case s.Serving:
		text += ", serving"
	case s.Cluster != "":
		text += ", not serving"
	}
	return text
}

func backupWriterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "writer --config FILE",
		Short: "Show which files a backup tool must copy, and which it must leave out",
		Long: `Show the metadata of the writer "Cluster Database": the files to copy after
clusd backup prepare, the files that must never be restored, and the restore
method. The XML form uses the terms of Windows' Volume Shadow Copy Service.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	format := cmd.Flags().StringP("output", "o", "xml", "xml or json")
	includes := cmd.Flags().Bool("includes", false, "print only the files to copy, one on each line")
	excludes := cmd.Flags().Bool("excludes", false, "print only the patterns to leave out, one on each line")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		switch {
		case *format != "xml" && *format != "json":
			return exit.Errorf(exit.Usage, "--output: %q is not allowed; allowed: xml, json", *format)
		case *includes && *excludes, (*includes || *excludes) && cmd.Flags().Changed("output"):
			return exit.Errorf(exit.Usage, "--includes, --excludes and --output cannot be combined")
		}
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		w, out := backup.Describe(c), cmd.OutOrStdout()
		var text []byte
		switch {
		case *includes:
			text = []byte(strings.Join(w.Includes(), "\n") + "\n")
		case *excludes:
			text = []byte(strings.Join(w.Excludes, "\n") + "\n")
		case *format == "json":
			return printIndented(out, w)
		default:
			text, err = w.XML()
		}
		if err == nil {
			_, err = out.Write(text)
		}
		return err
	}
	return cmd
}

// printIndented prints v as indented JSON.
func printIndented(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(v)
}
