package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/clusdb/archive"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) backupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Back up the cluster's configuration, and work with backups",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.backupCreateCommand(), a.backupShowCommand(), a.backupVerifyCommand(), a.backupDiffCommand(), a.backupRestoreCommand(), a.recipientCommand())
	return cmd
}

func (a *app) backupCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create [FILE|DIRECTORY|-]",
		Short: "Make a backup of the cluster database",
		Long: `Make a backup of the cluster database through any node, while the cluster runs. It has every
change that was complete before the command began. It requires full access, or membership of
Backup Operators.

In a directory, by default the current one, the file is named CLUSTER-TIME-INDEX.clusbak. An
existing FILE is replaced only by a complete and verified backup. - is standard output.

Secrets in the backup are encrypted with the cluster's key, and the registry is readable. To encrypt
the whole file, use --encrypt-to. To include the cluster's key, see "clusctl backup recipient".`,
		Args: upTo("FILE"),
	}
	recipients := cmd.Flags().StringArray("encrypt-to", nil, "encrypt the whole file to this age public key; may be repeated")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		target := append(args, ".")[0]
		if err := a.checkBackupTarget(cmd, target); err != nil {
			return err
		}
		for _, r := range *recipients {
			if err := archive.CheckRecipient(r); err != nil {
				return exit.Usagef("--encrypt-to: %w", err)
			}
		}
		m, data, err := a.fetchBackup(cmd)
		if err != nil {
			return err
		}
		name := m.FileName()
		if len(*recipients) > 0 {
			if data, err = archive.Encrypt(data, *recipients); err != nil {
				return err
			}
			name += ".age"
		}
		if !m.Has(archive.MemberKey) {
			fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning: this backup lacks the cluster's key, so a restore needs db.key from a node; see clusctl backup recipient --help")
		}
		if target == "-" {
			_, err = cmd.OutOrStdout().Write(data)
			return err
		}
		if info, statErr := os.Stat(target); statErr == nil && info.IsDir() {
			target = filepath.Join(target, name)
		}
		if err = archive.WriteFile(target, data); err != nil {
			return err
		}
		return backupView(target, m, func(s *screen, _ bool) {
			fmt.Fprintln(s, printable.String(fmt.Sprintf("Saved %s (%s): cluster %s at index %d, from %s.", target, byteSize(int64(len(data))), m.Cluster, m.Index, m.Node)))
		}).print(a.screen(cmd), a.format)
	}
	return cmd
}

// checkBackupTarget refuses a destination that cannot take a backup, before the node makes one.
func (a *app) checkBackupTarget(cmd *cobra.Command, target string) error {
	if target == "-" {
		if isTerminal(cmd.OutOrStdout()) {
			return exit.Usagef("a backup is binary: name a file, or redirect standard output")
		}
		if a.format != "table" {
			return exit.Usagef("standard output takes the backup: omit --output")
		}
		return nil
	}
	info, err := os.Stat(target)
	switch {
	case target == "":
		return exit.Usagef("the name of the file is empty")
	case errors.Is(err, os.ErrNotExist):
		_, err = os.Stat(filepath.Dir(target))
	case err == nil && !info.IsDir() && !info.Mode().IsRegular(): // renaming would replace the device or pipe
		return exit.Usagef("%s is not a regular file: give - and redirect standard output", target)
	}
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// fetchBackup returns a new, verified archive. It shows its progress on a terminal.
func (a *app) fetchBackup(cmd *cobra.Command) (*archive.Manifest, []byte, error) {
	show := func(string) {}
	if isTerminal(cmd.ErrOrStderr()) {
		show = func(text string) { fmt.Fprint(cmd.ErrOrStderr(), "\r\x1b[K", printable.String(text)) }
	}
	defer show("")
	var data bytes.Buffer
	err := a.run(cmd.Context(), func(c *client.Client) error {
		data.Reset()
		show("Making the backup on " + c.Node())
		return c.Backup(&data, func(done, total int64) {
			show(fmt.Sprintf("Fetching the backup from %s: %s of %s", c.Node(), byteSize(done), byteSize(total)))
		})
	})
	if err != nil {
		return nil, nil, err
	}
	show("Verifying the backup")
	m, err := archive.Verify(data.Bytes())
	return m, data.Bytes(), err
}

func byteSize(n int64) string { return humanize.IBytes(uint64(n)) }

// backupView is the view of a backup. In JSON and YAML it is the manifest with the file's name.
func backupView(file string, m *archive.Manifest, text func(s *screen, wide bool)) *document {
	return &document{name: file, text: text, value: struct {
		File     string            `json:"file"`
		Manifest *archive.Manifest `json:"manifest"`
	}{file, m}}
}

// loadBackup reads the backup in a file, or from standard input if the name is "-". identityFile
// may be empty.
func loadBackup(cmd *cobra.Command, file, identityFile string) (b *archive.Archive, identities []archive.Identity, err error) {
	if identityFile != "" {
		if identities, err = archive.ReadIdentities(identityFile); err != nil {
			return nil, nil, exit.With(exit.Usage, err)
		}
	}
	if file == "-" {
		b, err = archive.Read(cmd.InOrStdin(), identities...)
	} else {
		b, err = archive.ReadFile(file, identities...)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = exit.With(exit.Usage, err)
	case errors.Is(err, archive.ErrEncrypted) && identityFile == "":
		err = exit.Usagef("%w, with --identity", err)
	}
	return b, identities, err
}

func (a *app) backupShowCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "show FILE", Short: "Describe a backup", Args: takes("FILE")}
	identity := cmd.Flags().String("identity", "", "file with the age private key, for a backup made with --encrypt-to")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkFormat(a.format); err != nil {
			return err
		}
		b, _, err := loadBackup(cmd, args[0], *identity)
		if err != nil {
			return err
		}
		return backupView(args[0], &b.Manifest, func(s *screen, wide bool) { printManifest(s, &b.Manifest, wide) }).print(a.screen(cmd), a.format)
	}
	return cmd
}

func printManifest(s *screen, m *archive.Manifest, wide bool) {
	state, key := "complete", "not included: a restore needs db.key from a node"
	if m.Local {
		state = "made without quorum, so it may lack the latest changes"
	}
	if m.Has(archive.MemberKey) {
		key = "included, encrypted to the recovery recipients"
	}
	for _, row := range [][2]string{
		{"Cluster", fmt.Sprintf("%s (%s)", m.Cluster, m.ClusterID)},
		{"Made", fmt.Sprintf("%s on %s, by clusd %s", m.Time.Local().Format(time.DateTime+" MST"), m.Node, m.Program)},
		{"Index", fmt.Sprintf("%d, %s", m.Index, state)},
		{"Nodes", strings.Join(m.Nodes, ", ")},
		{"Groups", fmt.Sprint(m.Groups)},
		{"Resources", fmt.Sprint(m.Resources)},
		{"Key", key},
		{"Fingerprint", m.KeyFingerprint},
		{"Format", fmt.Sprint(m.Format)},
	} {
		fmt.Fprintf(s, "%-13s%s\n", row[0], printable.String(row[1]))
	}
	t := &table{columns: []column{{"MEMBER", "name", false}, {"SIZE", "size", false}, {"SHA-256", "sha256", true}}}
	for _, e := range m.Members {
		t.add(e.Name, byteSize(e.Size), e.SHA256)
	}
	fmt.Fprintln(s)
	t.text(s, wide)
}

func (a *app) backupVerifyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check that a backup is intact",
		Long: `Check the format and all checksums of a backup. It needs no cluster.

With --key or --identity, verify also checks the backup's HMAC, which shows that the backup is
unchanged and that this key restores it. With --identity alone, the key comes from the backup
itself: compare the fingerprint with the one that "clusctl backup recipient list" prints.`,
		Args: takes("FILE"),
	}
	identity := cmd.Flags().String("identity", "", "file with the age private key of a recovery recipient, or of --encrypt-to")
	keyFile := cmd.Flags().String("key", "", "copy of a node's db.key")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		b, identities, err := loadBackup(cmd, args[0], *identity)
		if err != nil {
			return err
		}
		verdict := "It is authentic for the key with the fingerprint " + b.Manifest.KeyFingerprint + "."
		switch {
		case *keyFile != "":
			var key []byte
			if key, err = archive.ReadKey(*keyFile); err != nil {
				return exit.With(exit.Usage, err)
			}
			err = b.Authenticate(key)
		case identities != nil:
			if _, err = b.Key(identities...); errors.Is(err, archive.ErrNoKey) && b.WasEncrypted() { // the identity has served its purpose
				verdict, err = "It was not authenticated, because this identity gets no key from it: give --key.", nil
			}
		default:
			verdict = "It was not authenticated: give --key or --identity for that."
		}
		if err != nil {
			return fmt.Errorf("%s: %w", args[0], err)
		}
		fmt.Fprintln(cmd.OutOrStdout(), printable.String(fmt.Sprintf("%s is intact: cluster %s at index %d.", args[0], b.Manifest.Cluster, b.Manifest.Index)))
		fmt.Fprintln(cmd.OutOrStdout(), printable.String(verdict))
		return nil
	}
	return a.plain(cmd)
}
