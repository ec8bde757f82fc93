package guest

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"clusd/internal/workload/tool"
)

// libvirt resumes a guest whose migration has failed, but not always. It leaves the guest paused if
// the target's copy still holds a file lock, if libvirtd was restarted, or if a save has filled the
// disk. It also goes on with a job whose virsh was killed. This file brings such a guest back.

// departure records an attempt to send the guest, until it has succeeded or the guest runs again.
type departure struct {
	Paused bool   `json:"paused,omitempty"` // by its administrator, before the attempt
	Save   string `json:"save,omitempty"`   // the directory of a save
	// Over means that libvirt's job has ended, and has left the guest here.
	Over bool `json:"over,omitempty"`
}

func (g *guest) departureFile() string { return g.marker.File() + ".send" }

func (g *guest) departure() *departure { return readRecord[departure](g.departureFile()) }

// departing reports whether the cluster's own job may have taken the guest away.
func (g *guest) departing() bool {
	d := g.departure()
	return d != nil && !d.Over
}

// wasWritten reports whether libvirt has kept the file of a save. It removes that of a failed one.
func (d departure) wasWritten() bool { return tool.Exists(memoryFile(d.Save)) }

var errJobActive = errors.New("libvirt has not ended the job")

// endJob aborts the guest's job. It returns the state of the guest, or an error if the job may still
// be running.
func (g *guest) endJob(ctx context.Context) (state string, err error) {
	j, unknown := g.job(ctx) // it fails if the guest is not running
	if j.active {
		_, _ = g.virsh(ctx, "domjobabort", g.domain) // it fails if the job has just ended
		return "", errJobActive
	}
	state, err = g.state(ctx)
	if err == nil && !strings.HasPrefix(state, "shut off") {
		err = unknown
	}
	return state, err
}

// settle waits until a job whose virsh has failed is over, and returns the state of the guest.
func (g *guest) settle(ctx context.Context) (state string, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartTime+time.Second)
	defer cancel()
	_, err = retryLibvirt(ctx, func(ctx context.Context) (bool, error) {
		if _, err = g.capabilities(ctx); err != nil { // the job may still be in the queue
			return false, err
		}
		state, err = g.endJob(ctx)
		return false, err
	})
	return state, err
}

// recoverFrom removes a partial save and unpauses the guest, once its job is over. It reports whether
// nothing is left to do. A pause by the administrator stays.
func (g *guest) recoverFrom(ctx context.Context, d departure, state string) bool {
	ctx, cancel := tool.PollContext(ctx)
	defer cancel()
	if d.Save != "" {
		_ = onStorage(ctx, func() error { return os.RemoveAll(d.Save) }) // the next boot tries again
	}
	if strings.HasPrefix(state, "shut off") {
		return false
	}
	d.Over, d.Save = true, ""
	_ = writeRecord(g.departureFile(), d) // otherwise the next poll repeats the above
	if d.Paused || !strings.HasPrefix(state, "paused") || state == "paused (user)" {
		return true
	}
	_, err := g.virsh(ctx, "resume", g.domain)
	return err == nil
}

// completeRecovery continues the recovery from a failed attempt, if there is one. It also follows a
// recovery that has succeeded, because a write to a full disk may pause the guest a moment later.
func (g *guest) completeRecovery(ctx context.Context) {
	d := g.departure()
	if d == nil {
		return
	}
	if d.Over { // a job is now another's
		if j, err := g.job(ctx); err != nil || j.active {
			return
		}
	}
	if state, err := g.endJob(ctx); err == nil && g.recoverFrom(ctx, *d, state) {
		_ = removeFile(g.departureFile()) // otherwise the next poll tries again
	}
}
