package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"clusd/internal/api/migration"
	"clusd/resmon"
	"clusd/resmon/types"
)

// bringOnline restores the files, then forwards the Online and the commands queued in the meantime.
// It reports whether the restore succeeded.
func (m *Monitor) bringOnline(ctx context.Context, f *follower, c resmon.Command) bool {
	err := m.tryRestore(ctx, f)
	if err != nil {
		e := resmon.Event{Kind: resmon.OnlineFailed, Number: c.Number, Resource: f.id, Proved: true, Reason: "checkpoints: " + err.Error()}
		if resumeKind(c) == migration.Quick {
			e.Retry = types.RetryUnspent
		}
		m.tell(e)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil {
		m.Monitor.Do(c)
	} else {
		f.stopped = true
	}
	queue := f.queue
	f.queue, f.ready = nil, true
	for _, q := range queue { // if this Online failed, the queue may hold the next one
		m.do(q)
	}
	return err == nil
}

// errHangs means that a resource cannot start because an earlier restore is still blocked and may
// yet write files.
var errHangs = errors.New("their file system is not responding on this node")

// tryRestore runs a restore. If the resource is asked to stop, it waits at most lastStore for a
// hung file system; that is safe because the resource has not been started. No other restore of the
// resource starts until the abandoned one has ended.
func (m *Monitor) tryRestore(ctx context.Context, f *follower) error {
	m.mu.Lock()
	hangs := m.restoring[f.id]
	m.restoring[f.id] = true
	m.mu.Unlock()
	if hangs {
		return errHangs
	}
	over := make(chan error, 1)
	m.wg.Go(func() {
		err := m.restore(ctx, f)
		m.mu.Lock()
		delete(m.restoring, f.id)
		m.mu.Unlock()
		over <- err
	})
	select {
	case err := <-over:
		return err
	case <-ctx.Done():
	}
	late := time.NewTimer(lastStore)
	defer late.Stop()
	select {
	case err := <-over:
		return err
	case <-late.C:
		return errHangs
	}
}

// restore brings this node's files up to the resource's latest state, and records this node as the
// holder of the newest files.
func (m *Monitor) restore(ctx context.Context, f *follower) error {
	paths, listed, err := m.paths(f.id)
	if err != nil {
		return err
	}
	f.listed = listed
	list, holder, err := m.load(f.id, paths)
	if err != nil {
		return err
	}
	for i := range list {
		c := &list[i]
		files, is, bad := scan(c.path, true)
		if ctx.Err() != nil {
			return errStopped
		}
		if there := !errors.Is(bad, fs.ErrNotExist); there {
			if holder == m.db.NodeID() && (bad != nil || is.mounts >= c.mark.mounts && !emptied(files, c.files)) { // it last ran here, so the local files are the newest
				continue
			}
			if err = m.preserve(ctx, f.id, c, files, is, bad); err != nil {
				return err
			}
		}
		if err = restore(ctx, c.path, c.files); err != nil {
			return err
		}
	}
	err = m.keep(ctx, f, true)
	if ctx.Err() != nil {
		return errStopped
	}
	return err
}

// loses reports whether replacing here with stored would lose the contents of any file.
func loses(here, stored []file) bool {
	return slices.ContainsFunc(here, func(f file) bool {
		same := func(s file) bool { return s.Name == f.Name && s.isLink() == f.isLink() && bytes.Equal(s.Data, f.Data) }
		return len(f.Data) > 0 && !slices.ContainsFunc(stored, same)
	})
}

// preserve backs up the files at a path if the database never had them.
func (m *Monitor) preserve(ctx context.Context, id string, c *contents, files []file, is stamp, bad error) error {
	switch {
	case errors.Is(bad, errMounted): // a path with a mount below it is neither replaced nor renamed
		return fmt.Errorf("cannot restore the checkpoint until this is unmounted: %w", bad)
	case bad != nil:
		files = nil // the list is incomplete
	case is.contentHash == c.mark.contentHash || !loses(files, c.files):
		return nil
	}
	to, err := setAside(ctx, c.path, files)
	if err != nil {
		return fmt.Errorf("%s has files that were never stored and would be overwritten: move them away: %w", c.path, err)
	}
	m.log.Warn().Str("resource", id).Str("path", c.path).Str("to", to).Msg("renamed files that were never stored, to make room for the checkpoint")
	return nil
}

// emptied reports whether a file that had contents when it was stored is now empty. A power failure
// does that to unsynced files.
func emptied(now, stored []file) bool {
	return slices.ContainsFunc(stored, func(f file) bool {
		i := slices.IndexFunc(now, func(n file) bool { return n.Name == f.Name })
		return i >= 0 && now[i].Mode.Type() == f.Mode.Type() && len(now[i].Data) == 0 && len(f.Data) > 0
	})
}
