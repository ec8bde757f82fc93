package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// witnessType is a type whose instances run nothing, so that a suspension has nothing to freeze.
type witnessType tool.StepsType

func (f witnessType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return witnessInstance{f(env, r)}, nil
}

type witnessInstance struct{ *tool.Steps }

func (witnessInstance) Suspend(context.Context) error { return nil }
func (witnessInstance) Resume(context.Context) error  { return nil }

// checkWitness validates the properties of a File Share Witness.
func checkWitness(p types.Properties) error {
	if path := p.Text("SharePath"); path != "" {
		if _, err := location.ParseShare(path); err != nil {
			return fmt.Errorf("property SharePath: %w", err)
		}
	}
	return nil
}

// checkCloudWitness validates the properties of a Cloud Witness. EndPointInfo is a URL or, as on
// Windows, a DNS suffix. Clients can read it, so it must have no credentials.
func checkCloudWitness(p types.Properties) error {
	if endpoint := p.Text("EndPointInfo"); strings.ContainsAny(endpoint, "/?@") {
		if _, err := location.ParseCloud(endpoint); err != nil {
			return fmt.Errorf("property EndPointInfo: %w", err)
		}
	}
	return nil
}

// remoteWitness implements Cloud Witness, and File Share Witness with a UNC path. A resource host gets
// no credentials, so it cannot check such a store. While the resource is the quorum resource, clusd
// checks the store from all nodes, and makes the resource fail with it.
func remoteWitness(env types.Env, _ types.Resource) *tool.Steps {
	nothing := func(context.Context) error { return nil }
	return &tool.Steps{
		Env: env, Start: nothing, Healthy: nothing,
		Stop:    func(context.Context, bool) error { return nil },
		Running: func(context.Context) (bool, error) { return false, nil }, // nothing of it runs
	}
}

// shareTime is how long a file server may take to answer.
const shareTime = 30 * time.Second

// witness implements File Share Witness. For a directory that all nodes have mounted, it checks that
// the directory is writable. The vote does not depend on the state of the resource.
func witness(env types.Env, r types.Resource) *tool.Steps {
	path, s := r.Properties.Text("SharePath"), remoteWitness(env, r)
	if l, err := location.ParseShare(path); err == nil && l.Kind == location.SMB {
		return s
	}
	write := func() error {
		if d, err := os.Stat(path); err != nil || !d.IsDir() {
			return fmt.Errorf("property SharePath: %s is not a directory on this node: mount the share", path)
		}
		f, err := os.CreateTemp(path, ".clusd-witness-*")
		if err != nil {
			return fmt.Errorf("property SharePath: cannot write to %s: %w", path, err)
		}
		_, err = f.WriteString(r.Node + "\n")
		if err = errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name())); err != nil {
			return fmt.Errorf("property SharePath: cannot write to %s: %w", filepath.Dir(f.Name()), err)
		}
		return nil
	}
	var writing inquiry
	usable := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, shareTime)
		defer cancel()
		return writing.ask(ctx, path, write)
	}
	s.Start, s.Healthy = usable, usable
	return s
}
