package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"clusd/clusdb/archive"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) recipientCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "recipient",
		Aliases: []string{"recipients"},
		Short:   "List and change who can recover the cluster's key from a backup",
		Long: `A restore needs the cluster's key, the file db.key on each node. Every backup holds that key,
encrypted to the recovery recipients. Without a recipient, backups lack the key.

A recipient is a public key that age-keygen makes. Keep its private key, the identity, away from the
nodes: with it and a backup, anyone can act as a node of this cluster. These commands require full
access.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List the recovery recipients", Args: noArgs}
	cmd.AddCommand(a.shows(list, func(c *client.Client, _ []string) (view, error) {
		r, err := c.Recovery()
		t := &table{
			columns: []column{{"RECIPIENT", "recipient", false}, {"KEY FINGERPRINT", "key_fingerprint", false}},
			empty:   "The cluster has no recovery recipient, so its backups lack its key.",
		}
		for _, recipient := range r.Recipients {
			t.add(recipient, r.KeyFingerprint)
		}
		return t, err
	}))
	add := &cobra.Command{Use: "add RECIPIENT", Short: "Encrypt the cluster's key to an age public key in all later backups"}
	remove := &cobra.Command{Use: "rm RECIPIENT", Aliases: []string{"delete"}, Short: "Remove a recipient; it can still decrypt earlier backups"}
	cmd.AddCommand(a.changesRecipient(add, addRecipient), a.changesRecipient(remove, removeRecipient))
	return cmd
}

// changesRecipient makes cmd call change for its argument, and print the result. again is true if
// an earlier attempt may have succeeded.
func (a *app) changesRecipient(cmd *cobra.Command, change func(c *client.Client, recipient string, again bool) (string, error)) *cobra.Command {
	dryRun(cmd)
	cmd.Args = takes("RECIPIENT")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := archive.CheckRecipient(args[0]); err != nil { // a private key must not leave this machine
			return exit.With(exit.Usage, err)
		}
		again := false
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			if dry {
				fmt.Fprintf(out, "would %s recipient %s\n", cmd.Name(), args[0])
				return nil
			}
			text, err := change(c, args[0], again)
			if again = !c.InDryRun(); err == nil {
				fmt.Fprintln(out, printable.Lines(text))
			}
			return err
		})
	}
	return a.plain(cmd)
}

func addRecipient(c *client.Client, recipient string, _ bool) (string, error) {
	if err := c.AddRecipient(recipient); err != nil && !client.Exists(err) {
		return "", err
	}
	r, err := c.Recovery()
	return "Backups from now on hold the cluster's key for this recipient.\n" +
		"Keep the key's fingerprint with the identity, and compare it before a restore: " + r.KeyFingerprint, err
}

func removeRecipient(c *client.Client, recipient string, again bool) (string, error) {
	err := c.RemoveRecipient(recipient)
	if client.Gone(err) {
		if err = nil; !again {
			err = exit.Errorf(exit.NotFound, "the cluster has no such recipient; clusctl backup recipient list shows them")
		}
	}
	return "Removed. Its identity still decrypts the key in earlier backups.", err
}
