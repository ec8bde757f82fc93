//go:build system || long

package typetest_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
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

// mockDocker has one container, and cannot stop it while /run/compose.moved exists.
const mockDocker = `#!/bin/sh
case $1 in
ps) echo 1 2 ;;
inspect) printf '/other\ttrue\tno\t/srv/other\n/shop-web-1\t%s\talways\t/srv/shop\n' "$(test -e /run/compose.work && echo true)" ;;
rm) test "$3" = shop-web-1 && rm /run/compose.work ;;
*) test ! -e /run/compose.moved && rm -f /run/compose.work ;;
esac
`

// rebootedWithDocker checks that the stop waits for a daemon that restarts the container.
func (c stopCase) rebootedWithDocker() {
	write(c.T, "/run/bin/docker", mockDocker)
	c.must(os.Chmod("/run/bin/docker", 0o755))
	c.Setenv("PATH", "/run/bin:"+os.Getenv("PATH"))
	c.powerCut()
	c.must(os.Remove("/run/compose.work"))
	c.wantActive(false) // Docker is off
	c.terminate()
	systemctl(c.T, "start", "--no-block", "docker")
	c.wantActive(true)
	brief, cancel := context.WithTimeout(c.Context(), 300*time.Millisecond)
	defer cancel()
	if c.fresh().Terminate(brief) == nil {
		c.Fatal("it counts as stopped while Docker starts")
	}
	write(c.T, "/run/docker.go", "")
	c.terminate()

	c.powerCut()
	write(c.T, "/run/compose.moved", "")
	err := c.fresh().Terminate(c.Context())
	if err == nil {
		c.Fatal("it counts as stopped while its container runs")
	}
	_, advice, _ := strings.Cut(err.Error(), ": run ")
	c.must(exec.Command("sh", "-c", advice).Run())
	c.terminate()
}
