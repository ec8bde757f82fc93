package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"clusd/clusdb/archive"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/host/atomicfile"
	"clusd/internal/text/usertext"
)

// nodeRestore is one run of clusd restore node.
type nodeRestore struct {
	configPath, identity, host, token string

	archive  *archive.Archive
	config   *config.Config
	settings []byte // clusd.yaml from the archive; nil if the machine has its own
	accounts []byte // users.json from the archive, or nil
}

func restoreNodeCommand() *cobra.Command {
	var x nodeRestore
	cmd := &cobra.Command{
		Use:   "node FILE --join HOST [--identity FILE] --config FILE",
		Short: "Restore this node's configuration, and rejoin the running cluster",
		Long: `Restore a lost node of a cluster that is still running. If the configuration file
is missing, it comes from the archive, which must have been made on this node with
--node-files. The node then joins as with clusd join --replace, and needs a token.
It receives the current database when you start it. A database that is still on
the machine is renamed, and the one in the archive is not used.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || x.host == "" {
				return exit.Errorf(exit.Usage, "restore node takes one archive and --join; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path := configFlag(cmd.Flags())
	tokenFlag(cmd.Flags(), &x.token)
	cmd.Flags().StringVar(&x.host, "join", "", "name or address of a running node")
	cmd.Flags().StringVar(&x.identity, "identity", "", "file with the age identity of a recovery recipient")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		x.configPath = *path
		if err := x.read(args[0]); err != nil {
			return err
		}
		return x.join(cmd)
	}
	return cmd
}

// read reads the archive and the configuration. It changes nothing.
func (x *nodeRestore) read(file string) (err error) {
	var identities []archive.Identity
	if x.identity != "" {
		if identities, err = archive.ReadIdentities(x.identity); err != nil {
			return exit.Errorf(exit.Access, "--identity: %w", err)
		}
	}
	if x.archive, err = archive.ReadFile(file, identities...); err != nil {
		return exit.Errorf(exit.Database, "%w", err)
	}
	switch _, err = os.Lstat(x.configPath); {
	case !errors.Is(err, fs.ErrNotExist):
		x.config, err = config.Load(x.configPath)
	case !x.archive.Manifest.Has(archive.MemberNode):
		err = exit.Errorf(exit.Config, "%s is missing, and the archive was made without --node-files: use clusd join HOST --replace --node NODE --addr ADDRESS", x.configPath)
	case identities == nil:
		err = exit.Errorf(exit.Usage, "%s is missing, and the one in the archive needs --identity", x.configPath)
	default:
		if err = x.readNodeFiles(identities); err != nil {
			return exit.Errorf(exit.Database, "read the node's files from the archive: %w", err)
		}
		if x.config, err = config.Parse(x.configPath, x.settings); err != nil {
			err = exit.Errorf(exit.Config, "the configuration in the archive: %w", err)
		}
	}
	if err != nil {
		return err
	}
	// The join would overwrite the key of another cluster.
	if key, e := archive.ReadKey(registry.SecretsFile(x.config.DatabaseDir())); e == nil {
		return x.authenticate(key)
	}
	return nil
}

func (x *nodeRestore) authenticate(key []byte) error {
	if err := x.archive.Authenticate(key); err != nil {
		return exit.Errorf(exit.Database, "%w", err)
	}
	return nil
}

// maxAccountsFile limits the users.json of an archive.
const maxAccountsFile = 16 << 20

func (x *nodeRestore) readNodeFiles(identities []archive.Identity) error {
	if _, err := x.archive.Key(identities...); err != nil {
		return err
	}
	data, err := x.archive.Decrypt(archive.MemberNode, identities...)
	if err == nil {
		x.settings, x.accounts, err = unpackNodeFiles(data)
	}
	return err
}

// unpackNodeFiles returns clusd.yaml and users.json of a tar file. Only the first is required.
func unpackNodeFiles(data []byte) (settings, accounts []byte, err error) {
	for r := tar.NewReader(bytes.NewReader(data)); ; {
		h, e := r.Next()
		switch {
		case errors.Is(e, io.EOF) && settings == nil:
			return nil, nil, errors.New("clusd.yaml is missing")
		case errors.Is(e, io.EOF):
			return settings, accounts, nil
		case e != nil:
		case h.Size > int64(len(data)): // a sparse file
			e = fmt.Errorf("%.64q is larger than the archive", h.Name)
		case h.Name == "clusd.yaml" && settings == nil && h.Size <= usertext.MaxSettings:
			settings, e = io.ReadAll(r)
		case h.Name == "users.json" && accounts == nil && h.Size <= maxAccountsFile:
			accounts, e = io.ReadAll(r)
		default:
			e = fmt.Errorf("%.64q is unknown, repeated or too large", h.Name)
		}
		if e != nil {
			return nil, nil, e
		}
	}
}

// join replaces the node's replica. Anyone who knows a recipient can forge an archive, so its files
// are written only after the cluster's own key has authenticated it.
func (x *nodeRestore) join(cmd *cobra.Command) (err error) {
	if x.token, err = readToken(cmd, x.token); err != nil {
		return err
	}
	name := x.archive.Manifest.Cluster
	if t, e := peer.ParseToken(x.token); e == nil && t.Cluster != "" && !registry.SameName(t.Cluster, name) {
		return exit.Errorf(exit.Database, "the token is of cluster %q, and the archive of cluster %.64q; if the cluster was renamed, use clusd join --replace", t.Cluster, name)
	}
	c := x.config
	joined, err := joinInteractively(cmd, c, x.host, node.JoinOptions{Token: x.token, Replace: true, SetAside: true, Accept: func(key []byte) error {
		if e := x.authenticate(key); e != nil {
			return e
		}
		if x.settings != nil && archive.Fingerprint(key) != x.archive.Manifest.KeyFingerprint {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", oldKeyWarning)
		}
		return x.writeFiles()
	}})
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if x.settings != nil {
		fmt.Fprintf(out, "restored %s\n", x.configPath)
	}
	if joined.Aside != "" {
		fmt.Fprintf(out, "the old database is in %s\n", joined.Aside)
	}
	fmt.Fprintf(out, "%s has rejoined cluster %s as node %d; next: %s\n", c.NodeName, joined.Cluster, joined.Node, nextSteps(c, x.configPath))
	return nil
}

// writeFiles writes the files from the archive that the machine lacks. The configuration comes
// last, because a repeated command takes nothing from the archive once it exists.
func (x *nodeRestore) writeFiles() (err error) {
	if x.settings == nil {
		return nil
	}
	if _, e := os.Lstat(x.config.UsersFile()); errors.Is(e, fs.ErrNotExist) && x.accounts != nil {
		err = peer.WriteSecret(x.config.UsersFile(), x.accounts)
	}
	if err == nil {
		err = atomicfile.MkdirAll(filepath.Dir(x.configPath), 0o755)
	}
	if err == nil {
		err = peer.WriteSecret(x.configPath, x.settings)
	}
	if err != nil {
		return exit.Errorf(exit.Access, "write the node's files: %w", err)
	}
	return nil
}
