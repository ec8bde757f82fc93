//go:build system || long

package typetest_test

import (
	"context"
	"os"
	"time"

	"clusd/internal/host/grace"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// These are cases of TestUnitStop.

// ordinaryStop checks that a stop command which fails or hangs blocks no kind of stop.
func (c stopCase) ordinaryStop() {
	c.online()
	c.must(c.fresh().Offline(c.within(typetest.Patience)))
	c.wantActive(false)
	c.forcedStop()
	c.killedMain()
}

// lateStop checks that the end of the lease does not wait for the stop command of an ordinary
// service, and that the command still runs to its end.
func (c stopCase) lateStop() {
	c.online()
	c.must(c.fresh().Terminate(grace.WithDue(c.within(typetest.Patience), time.Now())))
	c.wantActive(false)
	write(c.T, "/run/"+c.unit+".go", "")
	typetest.Until(c.T, "the command has ended", func() (string, bool) { return "", !c.works() })
}

func (c stopCase) declaredOutside() {
	unit := c.with(types.Properties{types.WorkOutside: uint32(1)})
	c.must(unit.Online(c.Context()))
	if unit.Offline(c.Context()) == nil {
		c.Fatal("a failed stop command proves the stop")
	}
	write(c.T, "/run/"+c.unit+".go", "")
	c.terminate()
}

func (c stopCase) declaredInside() {
	unit := c.with(types.Properties{types.WorkOutside: uint32(0)})
	c.must(unit.Online(c.Context()))
	c.must(unit.Offline(c.Context()))
	c.wantActive(false)
}

// powerCut leaves of a running unit what a reboot leaves: an inactive unit, and no record in /run.
func (c stopCase) powerCut() {
	c.online()
	dropIn := units + "/" + c.unit + ".service.d/cut.conf"
	write(c.T, dropIn, "[Service]\nExecStop=\n")
	systemctl(c.T, "daemon-reload")
	systemctl(c.T, "stop", c.unit)
	c.must(os.Remove(dropIn))
	systemctl(c.T, "daemon-reload")
	c.must(os.Remove("/run/clusd-units/" + c.unit + ".service.outside"))
}

// rebooted checks that the stop commands run after a power cut, and that their failure blocks nothing.
func (c stopCase) rebooted() {
	c.powerCut()
	c.wantActive(true)
	c.terminate()
	write(c.T, "/run/"+c.unit+".go", "")
	c.forcedStop() // which leaves no record
}

// rebootedWithDocker checks that the stop waits for a daemon that restarts the container.
// TestUnitCompose has the real one, under its usual name.
func (c stopCase) rebootedWithDocker() {
	write(c.T, "/run/bin/docker", "#!/bin/sh\nrm -f /run/compose.work\n")
	c.must(os.Chmod("/run/bin/docker", 0o755))
	c.powerCut()
	c.must(os.Remove("/run/compose.work"))
	c.wantActive(false) // Docker is off
	c.terminate()
	systemctl(c.T, "start", "--no-block", "snap.docker.dockerd")
	c.wantActive(true)
	brief, cancel := context.WithTimeout(c.Context(), 300*time.Millisecond)
	defer cancel()
	if c.fresh().Terminate(brief) == nil {
		c.Fatal("it counts as stopped while Docker starts")
	}
	write(c.T, "/run/snap.docker.dockerd.go", "")
	c.terminate()
}

// rebootedWithGuest checks that the stop waits for a daemon of libvirt that restarts the guest.
func (c stopCase) rebootedWithGuest() {
	c.powerCut()
	systemctl(c.T, "start", "--no-block", "virtqemud")
	if c.fresh().Terminate(c.within(300*time.Millisecond)) == nil {
		c.Fatal("it counts as stopped while libvirt starts")
	}
	write(c.T, "/run/virtqemud.go", "")
	c.terminate()
}
