package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/regf"
	"clusd/clusdb/regfile"
	"clusd/clusdb/sd"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/manifest"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// withBackup reads a backup, checks that it is of the cluster, and calls fn with a connection.
func (a *app) withBackup(cmd *cobra.Command, file, identity string, fn func(c *client.Client, s *manifest.Backup) error) error {
	b, _, err := loadBackup(cmd, file, identity)
	if err != nil {
		return err
	}
	s, err := manifest.FromBackup(b)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return a.run(cmd.Context(), func(c *client.Client) error {
		if failed := s.CheckCluster(c); failed != nil {
			return fmt.Errorf("%s: %w", file, failed)
		}
		return fn(c, s)
	})
}

const encryptedBackupHelp = "file with the age private key, for a backup made with --encrypt-to"

func (a *app) backupDiffCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diff FILE [NAME...]",
		Short: "Show what has changed in the cluster since a backup",
		Long: fmt.Sprintf(`Compare a backup with the cluster: its properties, the names of its nodes, and its groups, resources
and group sets. Names limit the comparison to those objects; a group includes its resources.
"-" marks an object that is only in the backup, "+" one that is only in the cluster, and "~" a
setting that has changed. The exit code is %d when there is a difference.`, exit.Unhealthy),
		Args: func(cmd *cobra.Command, args []string) error { return takes("FILE")(cmd, args[:min(1, len(args))]) },
	}
	identity := cmd.Flags().String("identity", "", encryptedBackupHelp)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var list []manifest.Difference
		var notes []string
		err := a.withBackup(cmd, args[0], *identity, func(c *client.Client, s *manifest.Backup) (failed error) {
			list, notes, failed = s.Diff(c, args[1:])
			return failed
		})
		if err != nil {
			return err
		}
		printNotes(cmd, notes)
		if a.format == "json" || a.format == "yaml" {
			err = encode(cmd.OutOrStdout(), a.format, map[string][]manifest.Difference{"differences": append([]manifest.Difference{}, list...)})
		} else {
			for _, d := range list {
				fmt.Fprintln(cmd.OutOrStdout(), printable.String(d.String()))
			}
		}
		if err == nil && len(list) > 0 {
			err = exit.Errorf(exit.Unhealthy, "%s", plural(len(list), "difference"))
		}
		return err
	}
	return cmd
}

// restoreFlags holds the flags of backup restore.
type restoreFlags struct {
	manifest.Selection
	key, identity string
}

func (a *app) backupRestoreCommand() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore FILE --group NAME | --resource NAME | --cluster-properties | --key PATH",
		Short: "Restore groups, resources, cluster properties or a registry key from a backup",
		Long: `Give objects of the running cluster the settings that they have in a backup. The command prints the
steps and asks for confirmation. Read them: it cannot authenticate the backup without the cluster's key.

Objects are matched by name. Nothing is deleted, started or stopped. A recreated object gets a new ID
and stays offline. The steps are not one transaction, but you can repeat the command.
To restore the whole cluster, see "clusd restore cluster".`,
		Args: takes("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch objects := len(f.Groups)+len(f.Resources) > 0 || f.ClusterProperties; {
			case objects == cmd.Flags().Changed("key"):
				return exit.Usagef("say what to restore: either --key, or any of --group, --resource and --cluster-properties")
			case objects:
				return a.restoreObjects(cmd, args[0], &f)
			case a.format != "table":
				return exit.Usagef("--key has only one output format: omit --output")
			}
			return a.restoreKey(cmd, args[0], &f)
		},
	}
	dryRun(cmd)
	cmd.Flags().StringArrayVar(&f.Groups, "group", nil, "restore this group with its resources; may be repeated")
	cmd.Flags().StringArrayVar(&f.Resources, "resource", nil, "restore this resource; may be repeated")
	cmd.Flags().BoolVar(&f.ClusterProperties, "cluster-properties", false, "restore the cluster's properties, except its access list, and the attributes of nodes")
	cmd.Flags().StringVar(&f.key, "key", "", "restore the values and sub-keys of this registry key, atomically")
	cmd.Flags().StringVar(&f.identity, "identity", "", encryptedBackupHelp)
	yesFlag(cmd)
	return cmd
}

func printNotes(cmd *cobra.Command, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "Note:", printable.String(note))
	}
}

func (a *app) restoreObjects(cmd *cobra.Command, file string, f *restoreFlags) error {
	var steps []manifest.Step
	var notes []string
	err := a.withBackup(cmd, file, f.identity, func(c *client.Client, s *manifest.Backup) (failed error) {
		steps, notes, failed = s.PlanRestore(c, f.Selection)
		return failed
	})
	if err != nil {
		return err
	}
	printNotes(cmd, notes)
	return a.runSteps(cmd, steps)
}

func (a *app) restoreKey(cmd *cobra.Command, file string, f *restoreFlags) error {
	var d regDiff
	var notes []string
	path := keyPath(f.key)
	err := a.withBackup(cmd, file, f.identity, func(c *client.Client, s *manifest.Backup) (failed error) {
		top := s.Root.Find(path)
		if top == nil {
			return exit.Errorf(exit.NotFound, "the backup has no key %q", path)
		}
		if failed = checkRestorable(c, path); failed != nil {
			return failed
		}
		var keys []regfile.Key
		var protected []string
		walkHive(path, top, func(at string, k *regf.Key) {
			section := regfile.Key{Path: at}
			for _, v := range k.Values {
				section.Values = append(section.Values, regfile.Value{Name: v.Name, Type: v.Type, Data: v.Data})
			}
			keys = append(keys, section)
			if descriptor, invalid := sd.Parse(k.Security); invalid != nil || !descriptor.IsDefaultKey() {
				protected = append(protected, at)
			}
		})
		d, failed = compare(c, keys, false)
		notes = s.SecretsBelow(path)
		for _, at := range protected {
			notes = append(notes, fmt.Sprintf("key %#q had its own access list, which is not restored: see clusctl reg access", at))
		}
		return failed
	})
	if err != nil {
		return err
	}
	printNotes(cmd, notes)
	return a.changeRegistry(cmd, &d)
}

// checkRestorable refuses the keys that define the cluster's objects. They refer to each other and
// to the running nodes, so an old copy of one would be inconsistent with the rest. The keys below
// an existing object hold only its own data.
func checkRestorable(c *client.Client, path string) error {
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '\\' })
	in := func(containers string) bool {
		return slices.ContainsFunc(strings.Fields(containers), func(name string) bool { return regf.FoldName(name) == regf.FoldName(names[0]) })
	}
	const objects = "Nodes Groups Resources GroupSets Networks NetworkInterfaces"
	switch {
	case len(names) == 0, in("Quorum Checkpoints"), in(objects) && len(names) < 3:
		return exit.Usagef("the cluster maintains key %q itself: use --group, --resource or --cluster-properties, or clusd restore cluster", cmp.Or(path, "/"))
	case in(objects):
		k, err := c.OpenKey(names[0] + `\` + names[1])
		if err != nil {
			return err
		}
		return k.Close()
	}
	return nil
}
