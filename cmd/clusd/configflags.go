package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/atomicfile"
)

// nodeFlags adds --node and --addr to flags.
func nodeFlags(flags *pflag.FlagSet, node, addr *string) {
	flags.StringVar(node, "node", "", "name of this node, which must be node.name of the configuration")
	flags.StringVar(addr, "addr", "", "address of this node, which must be node.address of the configuration")
}

// withNodeConfig loads the configuration and calls enter, which forms or joins a cluster. If node
// or addr is set, it must match the file; this catches a file copied from another node. If the file
// is missing, it is created from node and addr, and removed again if enter fails.
func withNodeConfig(path, node, addr string, enter func(*config.Config) error) error {
	made := false
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) && node != "" && addr != "" {
		text := fmt.Sprintf("node:\n  name: %q\n  address: %q\n", node, addr)
		if _, err := config.Parse(path, []byte(text)); err != nil {
			return exit.Errorf(exit.Usage, "--node, --addr: %w", err)
		}
		if err := errors.Join(atomicfile.MkdirAll(filepath.Dir(path), 0o755), atomicfile.Write(path, []byte(text), 0o644)); err != nil {
			return exit.Errorf(exit.Access, "write the configuration: %w", err)
		}
		made = true
	}
	c, err := config.Load(path)
	switch {
	case err != nil:
	case node != "" && !strings.EqualFold(node, c.NodeName):
		err = exit.Errorf(exit.Config, "--node: %s is not node.name of %s, %s", node, path, c.NodeName)
	case addr != "" && addr != c.NodeAddress.String():
		err = exit.Errorf(exit.Config, "--addr: %s is not node.address of %s, %s", addr, path, c.NodeAddress)
	default:
		err = enter(c)
	}
	if err != nil && made {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
