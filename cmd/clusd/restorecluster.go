package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

// clusterRestore holds the arguments of clusd restore cluster.
type clusterRestore struct {
	options           clusdb.RestoreOptions
	identity, keyFile string
	confirm           string
	dryRun            bool
}

// errRestoreDryRun ends a dry run as a failure would, so that a new configuration file is removed.
var errRestoreDryRun = errors.New("dry run")

func restoreClusterCommand() *cobra.Command {
	var x clusterRestore
	var nodeName, addr string
	cmd := &cobra.Command{
		Use:   "cluster FILE --config FILE --confirm NODE",
		Short: "Set the whole cluster back to a backup",
		Long: `Set the whole cluster back to a backup. Stop all nodes and the witness, and run
this on one node. The command shows what will change, and keeps the old database
beside the new one. When the other nodes start, they receive the restored
database. All groups are offline afterwards, unless you give --start.

A bare machine takes the place of one node of the backup. It needs the cluster's
key, from --identity or --key. --node and --addr create its configuration file.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.Usage, "restore cluster takes one backup file; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	f := cmd.Flags()
	path := configFlag(f)
	nodeFlags(f, &nodeName, &addr)
	f.StringVar(&x.confirm, "confirm", "", "name of this node; confirms without a prompt that all other nodes are stopped")
	f.StringVar(&x.identity, "identity", "", "file with an age identity that decrypts the backup or the cluster's key in it")
	f.StringVar(&x.keyFile, "key", "", "copy of db.key, if this machine has none")
	f.BoolVar(&x.dryRun, "dry-run", false, "verify the backup and show what would change")
	f.StringSliceVar(&x.options.Evict, "evict", nil, "node or witness of the backup to leave out; can be repeated")
	f.BoolVar(&x.options.Start, "start", false, "start the groups that were online at the time of the backup")
	f.BoolVar(&x.options.NewIdentity, "new-identity", false, "create a different cluster from the backup, without its key; accounts and checkpointed files are lost")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a, err := x.readFiles(args[0])
		if err != nil {
			return err
		}
		err = withNodeConfig(*path, nodeName, addr, func(c *config.Config) error { return x.run(cmd, c, *path, a) })
		if errors.Is(err, errRestoreDryRun) {
			return nil
		}
		return err
	}
	return cmd
}

// readFiles reads the keys and the archive.
func (x *clusterRestore) readFiles(path string) (a *archive.Archive, err error) {
	if x.keyFile != "" && x.options.NewIdentity {
		return nil, exit.Errorf(exit.Usage, "--key and --new-identity cannot be combined")
	}
	if x.identity != "" {
		if x.options.Identities, err = archive.ReadIdentities(x.identity); err != nil {
			return nil, exit.Errorf(exit.Access, "--identity: %w", err)
		}
	}
	if x.keyFile != "" {
		if x.options.Key, err = archive.ReadKey(x.keyFile); err != nil {
			return nil, exit.Errorf(exit.Access, "--key: %w", err)
		}
	}
	if a, err = archive.ReadFile(path, x.options.Identities...); err != nil {
		return nil, exit.Errorf(exit.Database, "%w", err)
	}
	return a, nil
}

func (x *clusterRestore) run(cmd *cobra.Command, c *config.Config, configPath string, a *archive.Archive) error {
	r, err := node.PrepareClusterRestore(c, a, x.options)
	if err != nil {
		return err
	}
	defer r.Close() //nolint:errcheck // the process ends, and the restore has been synced
	report := restoreReport{cmd.OutOrStdout(), &a.Manifest, r, x.options, x.dryRun}
	report.printPlan()
	if err = node.CheckOthersStopped(cmd.Context(), c, r); err != nil {
		return err
	}
	if x.dryRun {
		fmt.Fprintln(cmd.OutOrStdout(), "dry run: no other node answers, and nothing was changed")
		return errRestoreDryRun
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "All changes after the backup will be LOST. No other node answers, but one that is only unreachable may still run resources.")
	fmt.Fprintln(cmd.ErrOrStderr(), "A share, disk or cloud witness still votes for the other nodes until this node runs and has reached it.")
	if err = confirmOthersOff(cmd, c, x.confirm, "cluster not restored"); err != nil {
		return err
	}
	done, err := node.CommitClusterRestore(cmd.Context(), c, r)
	if err != nil {
		return err
	}
	if done.Unlinked {
		warnKeyUnlinked(cmd, c)
	}
	report.printResult(c, configPath, done)
	return nil
}
