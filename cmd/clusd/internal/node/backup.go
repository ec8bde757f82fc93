package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/host/atomicfile"
)

// backupTimeout limits a request for an archive, including the wait for an earlier backup.
const backupTimeout = 10 * time.Minute

// handleBackup serves archives on the control socket. The caller writes the file, so the service
// never waits for the caller's disk.
func handleBackup(mux *http.ServeMux, db *clusdb.DB, logs *logging.Loggers) {
	mux.HandleFunc("POST /backup", func(w http.ResponseWriter, r *http.Request) {
		var o clusdb.BackupOptions
		var b *clusdb.Backup
		err := json.NewDecoder(r.Body).Decode(&o)
		if err == nil {
			err = db.Patiently(r.Context(), func() (backupErr error) { b, backupErr = db.Backup(r.Context(), o); return backupErr })
		}
		if errors.Is(err, clusdb.ErrNotReady) && !o.Local {
			err = fmt.Errorf("%w; --local backs up this node's replica without quorum", err)
		}
		if err != nil {
			reply(w, nil, err)
			return
		}
		logs.Audit.Info().Str("user", "root").Uint64("index", b.Manifest.Index).Bool("local", o.Local).Msg("made a backup")
		w.Header().Set("Content-Type", "application/zstd")
		_, _ = w.Write(b.Data) // the client verifies what it receives
	})
}

// BackupOptions select the form of a backup that is made on a node.
type BackupOptions struct {
	Local     bool // take this node's replica, even if the node is stopped or has no quorum
	NodeFiles bool // add clusd.yaml and users.json, encrypted
}

// Backup returns a verified archive from the running node. A local one can also be made of a
// stopped node.
func Backup(ctx context.Context, c *config.Config, o BackupOptions) (b *clusdb.Backup, err error) {
	request := clusdb.BackupOptions{Local: o.Local}
	if o.NodeFiles {
		if request.Node, err = backup.NodeFiles(c); err != nil {
			return nil, exit.Errorf(exit.Access, "%w", err)
		}
	}
	b, err = fetchBackup(ctx, c, request)
	switch {
	case !errors.Is(err, errNotRunning):
		return b, err
	case !HasDatabase(c):
		return nil, exit.Errorf(exit.Database, "%s: %w", c.DatabaseDir(), errNoDatabase)
	case !o.Local:
		return nil, exit.Errorf(exit.Access, "%s is not running: start it, use another node, or add --local to back up its replica, which may lack recent changes", c.NodeName)
	}
	info, err := backup.Info(c)
	if err == nil {
		b, err = clusdb.BackupStopped(ctx, c.DatabaseDir(), info, request, logging.New(c).For("clusdb"))
	}
	if err != nil {
		return nil, databaseError(c, "back up the stopped node", err)
	}
	return b, nil
}

func fetchBackup(ctx context.Context, c *config.Config, o clusdb.BackupOptions) (*clusdb.Backup, error) {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	answer, err := send(ctx, c, http.MethodPost, "/backup", o)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, exit.Errorf(exit.Database, "%s has not made the backup within %s", c.NodeName, backupTimeout)
	}
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	b := &clusdb.Backup{}
	if b.Data, err = io.ReadAll(answer); err == nil {
		b.Manifest, err = archive.Verify(b.Data)
	}
	if err != nil {
		return nil, fmt.Errorf("receive the backup: %w", err)
	}
	return b, nil
}

// PrepareBackup writes a new archive to c.PreparedFile, where backup tools look for it.
func PrepareBackup(ctx context.Context, c *config.Config, o BackupOptions) (*clusdb.Backup, error) {
	b, err := Backup(ctx, c, o)
	if err == nil {
		err = atomicfile.MkdirAll(c.BackupDir(), 0o700)
	}
	if err != nil {
		return nil, err
	}
	return b, backup.Store(c, c.PreparedFile(), b.Data)
}

// The states that GetNodeClusterState reports on a machine where the program is installed.
const (
	stateNotConfigured = 1
	stateNotRunning    = 3
	stateRunning       = 19
)

// ClusterState tells a backup tool whether this machine belongs to a cluster.
type ClusterState struct {
	State   int    `json:"state"`
	Meaning string `json:"meaning"`
	Cluster string `json:"cluster"` // "" unless the node is running
	Serving bool   `json:"serving"` // a backup with quorum is possible here
	Witness bool   `json:"witness"`
}

// DetectCluster returns the state of this machine.
func DetectCluster(ctx context.Context, c *config.Config) (ClusterState, error) {
	var s status.Node
	switch err := Call(ctx, c, http.MethodGet, "/status", nil, &s); {
	case err == nil:
		return ClusterState{stateRunning, "running", s.Cluster, !s.Witness && status.IsActive(s.Status), s.Witness}, nil
	case !errors.Is(err, errNotRunning):
		return ClusterState{}, err
	case !HasDatabase(c):
		return ClusterState{State: stateNotConfigured, Meaning: "not configured"}, nil
	}
	witness, _ := clusdb.IsWitness(c.DatabaseDir()) // a damaged database is configured all the same
	return ClusterState{State: stateNotRunning, Meaning: "not running", Witness: witness}, nil
}
