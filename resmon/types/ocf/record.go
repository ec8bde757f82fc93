package ocf

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// An instance of a promotable clone and its role may be open in different hosts, as they are in a
// forced stop. They share a record and a lock, both files that last until the next reboot.

// cloneDir returns the directory for those files and for Pacemaker's commands.
func cloneDir() (string, error) {
	dir := refusals
	if own := os.Getenv("HA_RSCTMP"); own != "" {
		dir = filepath.Join(own, "clusd")
	}
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755) // whatever the umask: agents change their user
}

// role is the role that clusd has given an instance.
type role byte

const (
	roleNone       role = 0   // clusd has not started the instance, or has stopped it
	roleUnpromoted role = 'u' // from before start, and after a proved demote
	rolePromoted   role = 'p' // from before promote
)

// record describes an instance that clusd has started.
type record struct {
	role     role
	resource types.Resource // the configuration that it runs with
}

func readRecord(id string) (record, error) {
	dir, err := cloneDir()
	if err != nil {
		return record{}, err
	}
	b, err := os.ReadFile(filepath.Join(dir, id+".role"))
	if errors.Is(err, fs.ErrNotExist) {
		return record{}, nil
	}
	m := &pb.Resource{}
	if err == nil && len(b) > 0 {
		if err = proto.Unmarshal(b[1:], m); err == nil {
			return record{role(b[0]), pb.ToResource(m)}, nil
		}
	}
	return record{}, err
}

// promotable reports whether the resource is an instance of a promotable clone. i.turn is held.
func (i *instance) promotable() bool {
	return i.resource.Clone != nil && i.resource.Clone.PromotedMax > 0
}

// recordedRole returns the role of the instance. i.turn is held.
func (i *instance) recordedRole() (role, error) {
	if !i.promotable() {
		return roleNone, nil
	}
	r, err := readRecord(i.resource.ID)
	if err != nil {
		return roleNone, fmt.Errorf("read the role of the instance: %w", err)
	}
	return r.role, nil
}

// recordRole records the role and the configuration of the instance. i.turn is held.
func (i *instance) recordRole(r role) error {
	if !i.promotable() {
		return nil
	}
	dir, err := cloneDir()
	if err != nil {
		return err
	}
	file := filepath.Join(dir, i.resource.ID+".role")
	if r == roleNone {
		if err = os.Remove(file); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	b, err := proto.MarshalOptions{}.MarshalAppend([]byte{byte(r)}, pb.FromResource(i.resource))
	if err == nil {
		err = keep(file, b)
	}
	if err != nil {
		return fmt.Errorf("record the role of the instance: %w", err)
	}
	return nil
}

// lockGrace is how long a forced stop waits for an action of the other resource before it kills
// that action, together with the instance.
const lockGrace = 3 * time.Second

// lock waits until neither the instance nor its role runs an action. i.turn is held.
func (i *instance) lock(ctx context.Context, force bool) (unlock func(), err error) {
	if !i.promotable() {
		return func() {}, nil
	}
	dir, err := cloneDir()
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, i.resource.ID+".lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	for began := time.Now(); err == nil; {
		if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			return func() { _ = f.Close() }, nil
		}
		if errors.Is(err, unix.EWOULDBLOCK) {
			time.Sleep(min(types.Pause(time.Since(began)), 10*time.Millisecond))
			err = context.Cause(ctx)
		}
		if err == nil && force && time.Since(began) > lockGrace {
			force, err = false, i.env.Scope().Kill(ctx)
		}
	}
	return nil, errors.Join(fmt.Errorf("wait for another action of the agent: %w", err), f.Close())
}
