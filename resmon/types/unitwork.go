package types

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/coreos/go-systemd/v22/dbus"
)

// work is the verdict on a unit. What only its processes have shown is remembered until it has been
// stopped.
func (u *unit) work(p unitProperties) Work {
	sign := u.signOfOutsideWork(p)
	if earlier, _ := os.ReadFile(verdictFile(p)); sign == "" {
		sign = string(earlier)
	}
	return verdict(u.resource, sign)
}

// managerCommand matches a command line that has another program stop a unit or a guest.
var managerCommand = regexp.MustCompile(`(^|[\s;&|(]|bin/)((systemctl|lxc|incus)\s+(\S+\s+)*stop\s|(virsh|machinectl|lxc-stop|VBoxManage)\s)`)

// signOfOutsideWork returns what shows that a unit's work outlives its processes, or "".
func (u *unit) signOfOutsideWork(p unitProperties) string {
	running, stops := p.processes(), p.stopCommands()
	asksManager := func(c unitCommand) bool { return managerCommand.MatchString(c.String()) }
	onlyWaits := func(c unitCommand) bool { return slices.Contains([]string{"sleep", "tail"}, filepath.Base(c.path)) }
	prepared := len(p.commands("ExecStartPre"))+len(p.commands("ExecStartPost")) > 0
	switch {
	case len(stops) == 0: // nothing could end such work
		return ""
	case p.usesContainers(running):
		return "the unit uses a container engine"
	case p.is("Type", "oneshot"):
		return "the unit is a oneshot with a stop command"
	case p.is("SubState", "exited") && len(running.inside) == 0 && !u.ran.Load():
		return "the unit stays active without a process"
	case u.declaredContained():
		return ""
	case slices.ContainsFunc(stops, asksManager):
		return "a stop command ends another unit or a guest"
	case prepared && slices.ContainsFunc(p.commands("ExecStart"), onlyWaits):
		return "the unit's main program only waits"
	}
	return ""
}

// verdictFile has the reason why a unit has outside work, from its start until its stop. Unlike the
// boot record, it does not outlast a reboot.
func verdictFile(p unitProperties) string { return stopRecordFile(p) + ".outside" }

func (p unitProperties) bootRecord() bootRecord { return bootRecord(property[string](p, "Id")) }

// noteWork reports the verdict on a service that starts or runs. It has outside work if one of its
// units has, or if it mounts a file system.
func (s *wholeService) noteWork(ctx context.Context, conn *dbus.Conn, l *layout) {
	sign := ""
	if len(l.mounts) > 0 {
		sign = "its part " + l.mounts[0] + " is a mount"
	}
	whole := verdict(s.resource, sign)
	for _, u := range l.lasting() {
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return // the next poll retries
		}
		work := u.work(p)
		u.recordWork(p, work)
		u.containers.note(ctx, u, p)
		if u != l.main && work != verdict(s.resource, "") {
			work.Reason = u.name + ": " + work.Reason
		}
		if work.Outside && !whole.Outside {
			whole = work
		}
	}
	SetWork(s.env, whole)
}

// recordWork records outside work, so that a stop knows of it even after a reboot.
func (u *unit) recordWork(p unitProperties, work Work) {
	if !work.Outside || len(p.stopCommands()) == 0 {
		return
	}
	if !exists(verdictFile(p)) { // in a full /run, the stop commands only run once more
		_ = os.MkdirAll(stopRecordDir, 0o755)
		_ = os.WriteFile(verdictFile(p), []byte(work.Reason), 0o600)
	}
	p.bootRecord().keep(u.env)
}

// forgetWork removes the records of a unit that has been stopped.
func forgetWork(p unitProperties) {
	p.bootRecord().remove()
	if !p.bootRecord().exists() { // alone, it would stand for a reboot
		_ = os.Remove(verdictFile(p)) // most units have none
	}
}
