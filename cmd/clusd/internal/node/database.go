package node

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
)

// ForceQuorum makes the database of this node the cluster's.
func ForceQuorum(c *config.Config) (clusdb.Forced, error) {
	f, err := clusdb.ForceQuorum(c.DatabaseDir(), logging.New(c).For("clusdb"))
	if err != nil {
		err = databaseError(c, "force quorum", err)
	}
	return f, err
}

// HasDatabase tells whether the node has a database, or what is left of one.
func HasDatabase(c *config.Config) bool {
	ok, err := clusdb.Exists(c.DatabaseDir())
	return ok && err == nil || !clusdb.Vacant(c.DatabaseDir())
}

// errNoDatabase is of a machine that is no node yet, or whose files are where dir was before.
var errNoDatabase = errors.New("no cluster database there: clusd form makes a cluster, clusd join and clusd witness HOST enter one; " +
	"if dir was changed, stop clusd, move all its files, and start it")

// openDatabase opens the database. The node need not be active yet.
func openDatabase(c *config.Config, logs *logging.Loggers, previous *handover, prevent bool) (*clusdb.DB, error) {
	if !HasDatabase(c) {
		return nil, exit.Errorf(exit.Database, "%s: %w", c.DatabaseDir(), errNoDatabase)
	}
	o := clusdb.Options{Dir: c.DatabaseDir(), Logger: logs.For("clusdb"), Listen: []string{c.PeerListen()}, Guarded: true, PreventQuorum: prevent}
	if previous != nil {
		o.Former = previous.Database
	}
	db, err := clusdb.Open(o)
	switch {
	case err == nil:
		return db, nil
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, exit.Errorf(exit.InUse, "node.port: %w", err)
	case errors.Is(err, clusdb.ErrNoKey): // may be a file that is not there, and yet no damage
	case errors.Is(err, clusdb.ErrDamaged), errors.Is(err, fs.ErrNotExist):
		return nil, exit.Errorf(exit.Database, "%w: remove %s and join the cluster again with clusd join HOST --replace, or clusd witness HOST --replace if this is "+
			"the witness; only that of a cluster of one may be restored from a backup, for an old copy undoes changes on all nodes", err, c.DatabaseDir())
	}
	return nil, databaseError(c, "open the database", err)
}

// databaseError says what to do about a database that is of no use now.
func databaseError(c *config.Config, doing string, err error) error {
	switch {
	case errors.Is(err, clusdb.ErrInUse):
		return exit.Errorf(exit.InUse, "the database in %s is open in %s: stop that first", c.DatabaseDir(), readPID(c.PIDFile()))
	case errors.Is(err, clusdb.ErrNoKey):
		return exit.Errorf(exit.Access, "%w: the database needs this file, which is the same on all nodes; "+
			"one that a TPM protects is there for the service alone until it is decrypted", err)
	case errors.Is(err, clusdb.ErrDamaged):
		return exit.Errorf(exit.Database, "%s: %w", doing, err)
	}
	return fmt.Errorf("%s: %w", doing, err) // without exitDatabase: it may pass, and Badger does not tell a full disk from the rest
}

// closeDatabase gives up in time: a database on a disk that is gone or full may
// never close. Nothing acknowledged is lost by that.
func closeDatabase(db *clusdb.DB) error {
	closed := make(chan error, 1)
	go func() { closed <- db.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("the database did not close in %s: the next start will recover it", closeTimeout)
	}
}
