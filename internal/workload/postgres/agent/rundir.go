package agent

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// runDirectory holds the files of an instance that end with a reboot. It belongs to root.
type runDirectory string

func runDirectoryOf(instance string) runDirectory {
	return runDirectory(filepath.Join("/run/clusd-postgresql", instance))
}

func (d runDirectory) path(names ...string) string {
	return filepath.Join(string(d), filepath.Join(names...))
}

func (d runDirectory) sockets() string { return d.path("server") }

func (d runDirectory) passwordFile() string { return d.path("server", "pgpass") }

func (d runDirectory) requests() string { return d.path("role", "requests") }

// grant returns the path of a file that the role creates before it asks for a promotion. The
// supervisor promotes only while that exists. A role that ends by force renames it, and removes it
// when the server is dead.
func (d runDirectory) grant() string { return d.path("role", "granted") }

func (d runDirectory) revoked() string { return d.path("role", "revoked") }

func (d runDirectory) create(owner *account) error {
	if err := errors.Join(os.RemoveAll(string(d)), directory{d.sockets(), owner}.renew()); err != nil {
		return err
	}
	return os.Mkdir(d.path("role"), 0o700)
}

func (d runDirectory) granted() bool {
	_, err := os.Stat(d.grant())
	return err == nil
}

func (d runDirectory) writePassword(owner *account, password string) error {
	escaped := strings.NewReplacer(`\`, `\\`, `:`, `\:`).Replace(password)
	return directory{d.sockets(), owner}.write(filepath.Base(d.passwordFile()), "*:*:*:*:"+escaped+"\n")
}
