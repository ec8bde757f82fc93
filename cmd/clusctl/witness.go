package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/cmd/clusctl/internal/witness"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) witnessCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "witness --share PATH | --disk DEVICE | --cloud URL | --remove | RESOURCE",
		Short: "Give a share, a disk or a blob in a cloud a vote, or remove that witness",
		Long: `Test a store from every node that is up, and make it the witness in place of the present one.
For the present store, the command changes the credentials. The password or key comes from
--secret-file, from ` + witness.SecretVariable + `, or from a prompt. In a domain, a share needs no
--account: the cluster logs on with its own.

With RESOURCE, an online resource becomes the witness, as with Set-ClusterQuorum. With -, only the
nodes have votes, and the resource stays. A witness machine is not a resource: see clusd witness.`,
		Args:              upTo("RESOURCE"),
		ValidArgsFunction: a.complete(client.Resources),
	}
	var store witness.Flags
	var req quorumsetup.Request
	f := cmd.Flags()
	f.StringVar(&store.Share, "share", "", `\\SERVER\SHARE, or a directory on a share that every node has mounted`)
	f.StringVar(&store.Disk, "disk", "", "a shared device without a file system, such as /dev/disk/by-id/wwn-...")
	f.StringVar(&store.Cloud, "cloud", "", "https://ACCOUNT.blob.core.windows.net[/CONTAINER], or s3://BUCKET[/PREFIX]?region=REGION[&endpoint=URL]")
	f.StringVar(&store.Account, "account", "", "the user on the share, or the ID of the S3 access key")
	f.StringVar(&store.SecretFile, "secret-file", "", "file with the password, key or shared access signature; - is standard input")
	f.BoolVar(&req.AdjustTiming, "adjust-timing", false, "raise SameSubnetThreshold if the store is too slow for the lease")
	f.BoolVar(&req.Remove, "remove", false, "remove the witness, and delete its resource and credentials")
	dry := dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		choices := []bool{store.Share != "", store.Disk != "", store.Cloud != "", req.Remove, len(args) > 0}
		switch {
		case len(slices.DeleteFunc(choices, func(given bool) bool { return !given })) != 1:
			return exit.Usagef("%s takes one of --share, --disk, --cloud, --remove and RESOURCE; see %[1]s --help", cmd.CommandPath())
		case (req.Remove || len(args) > 0) && (store.Account != "" || store.SecretFile != "" || req.AdjustTiming):
			return exit.Usagef("--account, --secret-file and --adjust-timing require --share, --disk or --cloud")
		case len(args) > 0:
			return a.changeVotes(cmd, func(c *client.Client, out io.Writer, dry bool) error { return setQuorumResource(c, out, args[0], dry) })
		}
		name := ""
		if !req.Remove {
			from := witness.Sources{Stdin: cmd.InOrStdin(), Getenv: a.getenv}
			if term.IsTerminal(stdin()) {
				from.Ask = func(prompt string) (string, error) { return askSecret(cmd.Context(), printable.String(prompt)) }
			}
			l, err := store.Location(from)
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			name, req.Type, req.Properties = l.String(), l.ResourceType(), l.Properties()
		}
		set := func(c *client.Client, out io.Writer, dry bool) error {
			req.DryRun = dry
			report, err := witness.Set(c, req, name)
			for _, line := range report {
				fmt.Fprintln(out, printable.String(line))
			}
			return err
		}
		if req.Remove || !*dry {
			return a.changeVotes(cmd, set)
		}
		return a.run(cmd.Context(), func(c *client.Client) error { return set(c, cmd.OutOrStdout(), true) })
	}
	return cmd
}

// setQuorumResource makes a resource the witness with ClusAPI's own call. The name - removes the
// witness.
func setQuorumResource(c *client.Client, out io.Writer, name string, dry bool) error {
	if dry {
		change := "would remove the witness"
		if name != "-" {
			change = fmt.Sprintf("would use resource %q as the witness", name)
			if err := c.With(client.Resources, name, mustExist); err != nil {
				return err
			}
		}
		fmt.Fprintln(out, change)
		return nil
	}
	log := uint32(client.WithWitness)
	if name == "-" {
		now, err := c.QuorumResource()
		if err != nil || now.Resource == "" {
			return err
		}
		name, log = now.Resource, 0
	}
	return c.With(client.Resources, name, func(o *client.Object) error { return o.SetQuorumResource("", log) })
}
