package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
)

// backupFlags adds the flags that select the form of a backup.
func backupFlags(flags *pflag.FlagSet) *node.BackupOptions {
	o := &node.BackupOptions{}
	flags.BoolVar(&o.Local, "local", false, "back up this node's replica, even if the node is stopped or has no quorum")
	flags.BoolVar(&o.NodeFiles, "node-files", false, "add clusd.yaml and users.json, encrypted to the recovery recipients")
	return o
}

func backupCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create [FILE|DIRECTORY|-] --config FILE",
		Short: "Write an archive of the cluster database",
		Long: `Write an archive of the cluster database to a file, into a directory, or to
standard output. The default is the current directory. The archive has every
change that was complete before the command, and the cluster keeps running.
With --local it has what this node has received, which may be less.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Errorf(exit.Usage, "create takes at most one file; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path, o := configFlag(cmd.Flags()), backupFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		target := "."
		if len(args) > 0 {
			target = args[0]
		}
		if target == "-" && logging.IsTerminal(os.Stdout) {
			return exit.Errorf(exit.Usage, "an archive is not text: redirect standard output, or name a file")
		}
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		b, err := node.Backup(cmd.Context(), c, *o)
		if err != nil {
			return err
		}
		if target == "-" {
			warnOfBackup(cmd, b.Manifest)
			_, err = cmd.OutOrStdout().Write(b.Data)
			return err
		}
		if info, statErr := os.Stat(target); statErr == nil && info.IsDir() {
			target = filepath.Join(target, b.Manifest.FileName())
		}
		if err = backup.Store(c, target, b.Data); err == nil {
			reportBackup(cmd, target, b)
		}
		return err
	}
	return cmd
}

func backupPrepareCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "prepare --config FILE",
		Short: "Write the archive that a backup tool copies",
		Long: `Write a new archive to backup/current.clusbak in the node's directory. Run this
before a backup tool copies the files that clusd backup writer lists, and let the
job fail if it fails: the file then still holds the previous archive.`,
		Args: noArgs,
	}
	path, o := configFlag(cmd.Flags()), backupFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		b, err := node.PrepareBackup(cmd.Context(), c, *o)
		if err == nil {
			reportBackup(cmd, c.PreparedFile(), b)
		}
		return err
	}
	return cmd
}

func reportBackup(cmd *cobra.Command, path string, b *clusdb.Backup) {
	m := b.Manifest
	fmt.Fprintf(cmd.OutOrStdout(), "wrote %s: cluster %s at index %d, %d groups, %d resources, %d bytes\n",
		path, m.Cluster, m.Index, m.Groups, m.Resources, len(b.Data))
	warnOfBackup(cmd, m)
}

// warnOfBackup says what an archive lacks.
func warnOfBackup(cmd *cobra.Command, m *archive.Manifest) {
	if m.Local {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: this is a local backup, so it may lack recent changes")
	}
	if !m.Has(archive.MemberKey) {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the archive lacks the cluster's key: keep a copy of db.key, or run clusctl backup recipient add")
	}
}
