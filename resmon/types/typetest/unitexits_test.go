//go:build system || long

package typetest_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

func TestPlannedExits(t *testing.T) {
	need.Programs(t, "dpkg", "dpkg-deb", "/lib/systemd/systemd-socket-proxyd")
	runParts(t, map[string]func(whole){
		"idle": whole.idle, "recycled": whole.recycled, "loop": whole.loop, "upgrade": whole.upgrade, "stuck upgrade": whole.stuckUpgrade,
	})
}

// idle checks that a service with a socket may exit, under either name, but not crash.
func (c whole) idle() {
	backend, err := net.Listen("unix", "/run/backend")
	c.must(err)
	defer backend.Close()
	c.define(
		"proxy.socket", "[Socket]\nListenStream=/run/proxy",
		"proxy.service", "Requires=proxy.socket\nAfter=proxy.socket\n[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd --exit-idle-time=300ms /run/backend")
	call := func() (hangUp func()) {
		client, err := net.Dial("unix", "/run/proxy")
		c.must(err)
		served, err := backend.Accept()
		c.must(err)
		return func() {
			c.must(client.Close())
			c.must(served.Close())
		}
	}
	for _, name := range []string{"proxy.service", "proxy.socket"} {
		c.reserve(name)
		c.restart("proxy.socket", "inactive")
		proxy := c.open(name)
		proxy.do(proxy.Online)
		for range 2 {
			call()()
			typetest.Until(c.T, "it is idle", func() (string, bool) {
				proxy.do(proxy.IsAlive)
				return "", state("proxy") == "inactive"
			})
			proxy.do(proxy.IsAlive)
		}
		hangUp := call()
		systemctl(c.T, "kill", "--signal=KILL", "proxy")
		proxy.awaitFailure("proxy.service is failed")
		hangUp()
		proxy.wantActive(false)

		proxy.do(proxy.Online)
		systemctl(c.T, "stop", "proxy.socket")
		proxy.awaitFailure("is inactive")
	}
}

// recycled checks that systemd restarts a unit after each kind of planned exit, but not after a
// crash.
func (c whole) recycled() {
	const head = "StartLimitIntervalSec=0\n[Service]\nRestartSec=50ms\n"
	c.define(
		"clean.service", head+"Restart=always\nExecStart=sleep 1.2",
		"aged.service", head+"Restart=always\nRuntimeMaxSec=1.2\nExecStart=sleep 1000",
		"asking.service", head+"Restart=on-failure\nRestartForceExitStatus=100\nExecStart=sh -c 'sleep 1.2; exit 100'")
	write(c.T, filepath.Join(units, "clean.service.d/zzz-clusd-restart.conf"), "[Service]\nRestart=no\n") // as 0.5.0 has left it
	all := map[string]clustered{}
	for _, name := range []string{"clean", "aged", "asking"} {
		s := c.open(name)
		s.do(s.Online)
		all[name] = s
	}
	typetest.Until(c.T, "each has been restarted twice", func() (string, bool) {
		fewest := 2
		for name, s := range all {
			s.do(s.LooksAlive)
			restarts, _ := strconv.Atoi(c.show(name, "NRestarts"))
			fewest = min(fewest, restarts)
		}
		return "", fewest == 2
	})
	for name, s := range all {
		typetest.Until(c.T, name+" has crashed", func() (string, bool) {
			_ = exec.Command("systemctl", "kill", "--signal=KILL", name).Run() // it may be between two runs
			return state(name), state(name) == "failed"
		})
		s.awaitFailure(name + ".service is failed")
	}
}

// loop checks that exits with status 0 are a failure if no run lasts, and a trouble in a part.
func (c whole) loop() {
	const loops = "StartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=20ms\nExecStart=sh -c 'until test -e /run/broken; do sleep 0.01; done'"
	c.define("loop.service", loops, "boss.service", "Wants=boss-a.service\n"+sleeps, "boss-a.service", loops)
	loop, boss := c.open("loop"), c.open("boss")
	loop.do(loop.Online)
	boss.do(boss.Online)
	write(c.T, "/run/broken", "")
	loop.awaitFailure("keeps exiting just after its start")
	typetest.Until(c.T, "the part is reported", func() (string, bool) {
		boss.do(boss.LooksAlive)
		return "", strings.Contains(boss.troubles["part"].Text, "boss-a.service is a part of boss.service, and keeps exiting")
	})
	boss.do(boss.Terminate)
	boss.wantActive(false)
}

// buildPackage builds a package with a unit of its name. An upgrade stops the unit, and does not
// start it, as Debian's scripts do with a disabled unit. Its postinst waits while /run/NAME.hold
// exists.
func (c whole) buildPackage(name string) {
	c.Helper()
	dir := c.TempDir()
	write(c.T, dir+"/DEBIAN/control", "Package: "+name+"\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n")
	write(c.T, filepath.Join(dir, units, name+".service"), "[Unit]\nDefaultDependencies=no\n[Service]\n"+
		`ExecStart=sh -c 'trap "exit 143" TERM; sleep 1000 & wait'`+"\n")
	for script, text := range map[string]string{
		"prerm":    "systemctl stop " + name,
		"postinst": "touch /run/" + name + ".waits; while test -e /run/" + name + ".hold; do sleep 0.02; done",
	} {
		c.must(os.WriteFile(filepath.Join(dir, "DEBIAN", script), []byte("#!/bin/sh\n"+text+"\n"), 0o755))
	}
	c.must(os.MkdirAll("/var/lib/dpkg", 0o755))
	file := "/run/" + name + ".deb"
	if out, err := exec.Command("dpkg-deb", "-Znone", "--build", dir, file).CombinedOutput(); err != nil {
		c.Fatalf("%v: %s", err, out)
	}
	c.install(name)()
}

// install runs dpkg until the package's postinst has begun.
func (c whole) install(name string) (finish func()) {
	c.Helper()
	write(c.T, "/run/"+name+".hold", "")
	c.must(os.RemoveAll("/run/" + name + ".waits"))
	dpkg := exec.Command("dpkg", "--log=/dev/null", "--install", "/run/"+name+".deb")
	dpkg.Stderr = os.Stderr
	c.must(dpkg.Start())
	typetest.Until(c.T, "postinst runs", func() (string, bool) {
		_, err := os.Stat("/run/" + name + ".waits")
		return "", err == nil
	})
	return func() {
		c.Helper()
		c.must(os.Remove("/run/" + name + ".hold"))
		c.must(dpkg.Wait())
	}
}

// upgrade checks that nothing starts a unit while its package changes, and that a poll does
// afterwards.
func (c whole) upgrade() {
	c.buildPackage("maria")
	c.buildPackage("other")
	maria := c.open("maria")
	maria.do(maria.Online)
	finish := c.install("maria")
	for range 3 {
		maria.do(maria.IsAlive)
		maria.wantTrouble("is stopped while the package maria changes")
		c.is("failed", "maria")
	}
	finish()
	maria.do(maria.IsAlive)
	c.want("active", "maria")
	maria.do(maria.IsAlive)
	maria.wantTrouble("")

	c.install("maria")() // between two polls
	maria.do(maria.IsAlive)
	c.want("active", "maria")
	maria.do(maria.IsAlive)

	// Another package neither excuses a crash nor delays a start.
	finish = c.install("other")
	systemctl(c.T, "kill", "--signal=KILL", "maria")
	c.want("failed", "maria")
	if maria.IsAlive(c.Context()) == nil {
		c.Error("a crash is no failure")
	}
	maria.do(maria.Terminate)
	maria.do(maria.Online)
	finish()

	finish = c.install("maria")
	maria.do(maria.Terminate)
	online := make(chan error, 1)
	go func() { online <- maria.Online(c.Context()) }()
	select {
	case err := <-online:
		c.Fatalf("the start has not waited: %v", err)
	case <-time.After(time.Second):
	}
	finish()
	c.must(<-online)
	maria.do(maria.Terminate)
}

// stuckUpgrade checks that the wait for a package ends, and that another node then gets its turn.
func (c whole) stuckUpgrade() {
	c.buildPackage("asks")
	r := unitResource("asks")
	r.PendingTimeout = 2 * time.Second
	asks := c.openResource(r)
	asks.do(asks.Online)
	defer c.install("asks")()
	asks.awaitFailure("while the package asks changes, for more than 2s")
	if err := asks.Online(c.Context()); types.RetryAfter(err) != types.RetryElsewhere {
		c.Errorf("the start returns %v", err)
	}
	stopped(c.T, "asks")
}
