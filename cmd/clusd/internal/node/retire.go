package node

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/atomicfile"
	"clusd/internal/host/controlsock"
)

// setAside renames the database of a stopped node that is no longer part of its cluster. why becomes
// part of the new name.
func setAside(c *config.Config, why string, log zerolog.Logger) error {
	aside, err := clusdb.SetAside(c.DatabaseDir(), why)
	if err == nil { // move the key too: the next cluster's key uses the same path
		err = os.Rename(registry.SecretsFile(c.DatabaseDir()), registry.SecretsFile(aside))
	}
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(aside))
	}
	if err != nil {
		return exit.Errorf(exit.Database, "this node is no longer part of its cluster: %w", err)
	}
	log.Warn().Str("aside", aside).Msg("this node is no longer part of its cluster; its database directory was renamed, and it can join a cluster again")
	return nil
}

// cleanUp renames the database of the stopped node for a client, if that is allowed.
func (s *Service) cleanUp(c *config.Config, log zerolog.Logger) error {
	if err := s.control.cleanup.vetoStopped(c); err != nil {
		return err
	}
	releaseUnits(c, log)
	return setAside(c, "removed", log)
}

// lingerTime is how long a former member still answers Windows' tools, which call the cleanup
// method after the eviction and report an error if nothing answers.
const lingerTime = 2 * time.Minute

// lingerSocket returns the path of the socket through which endLinger ends that wait.
func lingerSocket(c *config.Config) string { return filepath.Join(c.Dir, "linger.sock") }

// linger keeps the endpoint mapper's port open for a while after the database has been renamed.
func (s *Service) linger(ctx context.Context, c *config.Config, log zerolog.Logger) {
	if s.control == nil {
		return
	}
	close(s.control.cleanup.done)
	if !s.stay || s.dcom == nil {
		return
	}
	_ = os.Remove(lingerSocket(c)) // left by a process that was killed
	dir, short, err := controlsock.ShortPath(lingerSocket(c))
	var l net.Listener
	if err == nil {
		defer dir.Close() //nolint:errcheck // nothing is buffered
		l, err = net.Listen("unix", short)
	}
	if err != nil {
		log.Warn().Err(err).Msg("cannot wait for the cleanup call of Windows' tools")
		return
	}
	defer l.Close()
	s.service.Stopped()
	log.Info().Stringer("for", lingerTime).Msg("waiting for the cleanup call of Windows' tools before this process exits")
	ctx, cancel := context.WithTimeout(ctx, lingerTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	s.successor, _ = l.Accept() // fails when the time is over
}

// endLinger ends a lingering process and waits for its exit. It must be called before a new database
// is created: the service would otherwise count as running, so that starting it had no effect.
func endLinger(c *config.Config) error {
	dir, short, err := controlsock.ShortPath(lingerSocket(c))
	if err != nil {
		return nil //nolint:nilerr // without the directory no process lingers
	}
	defer dir.Close() //nolint:errcheck // nothing is buffered
	conn, err := net.Dial("unix", short)
	if err != nil {
		return nil //nolint:nilerr // no process lingers
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(requestTimeout)) // fails only on a closed connection
	if _, err = io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		return exit.Errorf(exit.InUse, "the clusd that has left its cluster is still running: stop it first")
	}
	return nil
}

// rememberInterval is how old the accounts and access rights of an evicted node can be.
const rememberInterval = time.Second

// rememberAccess keeps a copy of the accounts and the security descriptor until stop is called. An
// evicted node needs them for the cleanup call, but its database closes without notice.
func (s *Service) rememberAccess() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		next := tick.New(rememberInterval)
		defer next.Stop()
		for {
			s.accounts.Remember()
			s.service.RememberSecurity()
			select {
			case <-next.C:
			case <-done:
				return
			}
		}
	})
	return func() {
		close(done)
		wg.Wait()
	}
}
