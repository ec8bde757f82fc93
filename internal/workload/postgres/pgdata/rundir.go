package pgdata

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// RunDirectory holds the files of an instance that end with a reboot. It belongs to root.
type RunDirectory string

// RunDirectoryOf returns the run directory of an instance.
func RunDirectoryOf(instance string) RunDirectory {
	return RunDirectory(filepath.Join("/run/clusd-postgresql", instance))
}

// Path returns a path below the directory.
func (d RunDirectory) Path(names ...string) string {
	return filepath.Join(string(d), filepath.Join(names...))
}

// Sockets returns the directory of the server's socket, which belongs to PostgreSQL's account.
func (d RunDirectory) Sockets() string { return d.Path("server") }

// PasswordFile returns the path of the file with the password for replication.
func (d RunDirectory) PasswordFile() string { return d.Path("server", "pgpass") }

// Requests returns the path of the socket on which the supervisor hears from the role.
func (d RunDirectory) Requests() string { return d.Path("role", "requests") }

// Grant returns the path of a file that the role creates before it asks for a promotion. The
// supervisor promotes only while that exists. A role that ends by force renames it, and removes it
// when the server is dead.
func (d RunDirectory) Grant() string { return d.Path("role", "granted") }

// Revoked returns the path that the grant has while a role ends by force.
func (d RunDirectory) Revoked() string { return d.Path("role", "revoked") }

// Create replaces the directory with a new one.
func (d RunDirectory) Create(owner *Account) error {
	if err := errors.Join(os.RemoveAll(string(d)), Directory{d.Sockets(), owner}.Renew()); err != nil {
		return err
	}
	return os.Mkdir(d.Path("role"), 0o700)
}

// Granted reports whether the grant exists.
func (d RunDirectory) Granted() bool {
	_, err := os.Stat(d.Grant())
	return err == nil
}

// WritePassword writes the password file.
func (d RunDirectory) WritePassword(owner *Account, password string) error {
	escaped := strings.NewReplacer(`\`, `\\`, `:`, `\:`).Replace(password)
	return Directory{d.Sockets(), owner}.Write(filepath.Base(d.PasswordFile()), "*:*:*:*:"+escaped+"\n")
}
