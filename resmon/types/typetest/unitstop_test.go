//go:build system || long

package typetest_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/host/grace"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// In these units the file /run/NAME.work stands for work outside of the control group. removeWork
// fails if it runs twice.
const (
	oneshot    = "Type=oneshot\nRemainAfterExit=yes\nExecStart=touch /run/%N.work\n"
	client     = "ExecStartPre=touch /run/%N.work\nExecStart=sleep 1000\n"
	daemon     = "ExecStartPre=touch /run/%N.work\nExecStart=/bin/sh -c 'echo $$$$ >/run/%N.pid; exec sleep 1000'\n"
	removeWork = "ExecStop=rm /run/%N.work\n"
	awaitGo    = "/bin/sh -c 'until test -e /run/%N.go; do sleep 0.01; done'\n"
	needGo     = "test -e /run/%N.go\n"
	reloadOnce = "mkdir /run/%N.once && systemctl daemon-reload" // it fails if it runs twice
)

var stopCases = map[string]struct {
	lines string
	check func(stopCase)
}{
	"queued":       {"ExecStart=sleep 1000\n[Unit]\nWants=gate.service\nAfter=gate.service", stopCase.queuedStart},
	"forced":       {client + "ExecStop=sleep 0.2\n" + removeWork, stopCase.forcedStop},
	"post":         {client + "ExecStopPost=sleep 0.2\nExecStopPost=rm /run/%N.work", stopCase.forcedStop},
	"exit-status":  {"ExecStartPre=touch /run/%N.work\nExecStart=sleep 1000\nKillSignal=SIGUSR1\n" + removeWork, stopCase.forcedStop},
	"required":     {client + removeWork + "[Unit]\nWants=dependent.service", stopCase.forcedStop},
	"killed":       {client + removeWork, stopCase.killedMain},
	"instance@a":   {client + removeWork, stopCase.killedMain},
	"dead-daemon":  {daemon + "ExecStop=false\n" + removeWork, stopCase.killedMain},
	"forking":      {"Type=forking\nExecStart=/bin/sh -c 'touch /run/%N.work; sleep 1000 &'\nExecStop=false\n" + removeWork, stopCase.forcedStop},
	"half-started": {oneshot + "ExecStart=" + awaitGo + removeWork, stopCase.interruptedStart},
	"reloaded":     {oneshot + "ExecStart=" + awaitGo + "ExecStop=/bin/sh -c '" + reloadOnce + "'\n" + removeWork, stopCase.interruptedStart},
	"reloaded-ex":  {oneshot + "ExecStart=" + awaitGo + "ExecStop=+/bin/sh -c '" + reloadOnce + "; true'\nExecStop=+rm /run/%N.work", stopCase.interruptedStart},
	"failing":      {oneshot + "ExecStop=mkdir /run/%N.once\nExecStop=" + needGo + removeWork, stopCase.failedStop},
	"failing-post": {client + "ExecStopPost=" + needGo + "ExecStopPost=rm /run/%N.work", stopCase.failedStop},
	"timeout":      {client + "TimeoutStopSec=1\nExecStop=-" + awaitGo + removeWork, stopCase.failedStop},
	"slow":         {client + "ExecStop=" + awaitGo + removeWork, stopCase.slowStop},
	"overdue":      {client + "TimeoutStopSec=infinity\nExecStop=" + awaitGo + removeWork, stopCase.overdueStop},
	"busy-systemd": { // systemd answers nobody until the service is dead
		client + "ExecStop=/bin/sh -c 'cd /sys/fs/cgroup/init.scope && echo 1 >cgroup.freeze; timeout 20 pidwait -g $MAINPID && rm /run/%N.work; echo 0 >cgroup.freeze'",
		stopCase.forcedStop,
	},
	"pid-file":    {daemon + "ExecStop=/bin/sh -c 'kill $$(cat /run/%N.pid)'\n" + removeWork, stopCase.ordinaryStop},
	"closed-port": {daemon + "ExecStop=false\n" + removeWork, stopCase.ordinaryStop},
	"hung-port":   {daemon + "TimeoutStopSec=300ms\nExecStop=sleep 1000\n" + removeWork, stopCase.ordinaryStop},
	"late":        {daemon + "ExecStop=" + awaitGo + removeWork, stopCase.lateStop},
	"declared":    {daemon + "ExecStop=" + needGo + removeWork, stopCase.declaredOutside},
	"harmless":    {"Type=oneshot\nRemainAfterExit=yes\nExecStart=true\nExecStop=false", stopCase.declaredInside},
	"rebooted":    {oneshot + "ExecStop=" + needGo + removeWork, stopCase.rebooted},
	"compose":     {oneshot + "ExecStop=/run/bin/docker compose -f /srv/shop/compose.yaml down", stopCase.rebootedWithDocker},
	"guest":       {oneshot + removeWork, stopCase.rebootedWithGuest},
	"by-hand":     {oneshot + "ExecStop=false", stopCase.stoppedByHand},
	"typo":        {"Type=oneshot\nExecStart=false\nExecStop=false", stopCase.failedStart},
	"no-file":     {"EnvironmentFile=/nothing\nExecStart=sleep 1000\nExecStop=true", stopCase.failedStart},
	"restarting":  {"ExecStart=sleep 1000\nRestart=always\nRestartSec=0\nRestartForceExitStatus=SIGKILL", stopCase.noRestart},
	"no-stop":     {"ExecStart=/bin/false podman run shop", stopCase.refused},
	"session": { // as pam_systemd moves su
		"ExecStart=/bin/sh -c 'mkdir /sys/fs/cgroup/session; echo 0 >/sys/fs/cgroup/session/cgroup.procs; sleep 1000 & touch /run/%N.go; wait'\n" +
			"ExecStartPost=" + awaitGo, stopCase.escapedSession,
	},
	"context": {
		"User=nobody\nWorkingDirectory=-/usr\nEnvironment=A=1\nEnvironmentFile=/run/variables\nRuntimeDirectory=%N\nBindReadOnlyPaths=/usr/bin:/srv\n" +
			"ExecStartPre=+touch /run/%N.work\nExecStart=sleep 1000\n" +
			"ExecStop=/bin/sh -c 'test $A$B$USER$PWD = 12nobody/usr && /srv/touch /run/%N/ok'\nExecStop=+/bin/sh -c 'rm /run/%N/ok && rm /run/%N.work'",
		stopCase.killedMain,
	},
}

// TestUnitStop boots a systemd, and runs itself again in its namespaces.
func TestUnitStop(t *testing.T) {
	if os.Getenv(booted) != "" {
		for name, c := range stopCases {
			t.Run(name, func(t *testing.T) { c.check(stopCase{t, name}) })
		}
		return
	}
	services := map[string]string{
		"gate": "Type=oneshot\nRemainAfterExit=yes\nExecStart=" + awaitGo,
		"dependent": "ExecStart=sleep 1000\nExecStop=sleep 1000\nTimeoutStopSec=infinity\n[Unit]\nRequires=required.service\nAfter=required.service\n" +
			"PartOf=gate.service", // so that it is no part
	}
	services["virtqemud"] = services["gate"]
	services["snap.docker.dockerd"] = "Type=oneshot\nRemainAfterExit=yes\nExecStart=" + awaitGo + "ExecStart=touch /run/compose.work"
	for name, c := range stopCases {
		services[name] = c.lines
	}
	write(t, "/run/variables", "B=2\n")
	write(t, filepath.Join(units, "restarting.service.d/override.conf"), "[Service]\nRestart=on-failure\n")
	pid, group := startSystemd(t, services)
	runBooted(t, pid, filepath.Join(group, "test"))
}

type stopCase struct {
	*testing.T
	unit string
}

// fresh returns a new instance, as a fresh resource host has.
func (c stopCase) fresh() types.Instance { return c.with(types.Properties{}) }

func (c stopCase) with(properties types.Properties) types.Instance {
	properties["ServiceName"] = c.unit
	reg, err := registry()
	c.must(err)
	return opened(c.T, reg, types.Resource{Type: "Generic Service", Properties: properties})
}

func (c stopCase) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c stopCase) within(limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	c.Cleanup(cancel)
	return ctx
}

func (c stopCase) await(property, want string) {
	c.Helper()
	typetest.Until(c.T, property+" is "+want, func() (string, bool) {
		out, _ := exec.Command("systemctl", "show", "--value", "--property", property, c.unit).Output()
		return string(out), strings.TrimSpace(string(out)) == want
	})
}

func (c stopCase) works() bool {
	_, err := os.Stat("/run/" + c.unit + ".work")
	return err == nil
}

func (c stopCase) wantActive(want bool) {
	c.Helper()
	if active, err := c.fresh().Active(c.Context()); err != nil || active != want {
		c.Fatalf("Active returns %t, %v", active, err)
	}
}

func (c stopCase) online() {
	c.Helper()
	c.must(c.fresh().Online(c.Context()))
}

// terminate checks that a forced stop ends all work, and proves it.
func (c stopCase) terminate() {
	c.Helper()
	c.must(c.fresh().Terminate(c.within(typetest.Patience)))
	stopped(c.T, c.unit)
	if c.works() {
		c.Fatal("it counts as stopped, but its work goes on")
	}
	c.wantActive(false)
}

func (c stopCase) queuedStart() {
	systemctl(c.T, "start", "--no-block", c.unit)
	c.wantActive(true)
	c.terminate()
	write(c.T, "/run/gate.go", "")
	systemctl(c.T, "start", "gate")
	stopped(c.T, c.unit)
}

func (c stopCase) forcedStop() {
	c.online()
	c.terminate()
}

func (c stopCase) killedMain() {
	for range 2 { // the first stop proves nothing for the second
		c.online()
		systemctl(c.T, "kill", "--signal=KILL", c.unit)
		c.await("ActiveState", "failed")
		c.terminate()
	}
}

func (c stopCase) interruptedStart() {
	systemctl(c.T, "start", "--no-block", c.unit)
	typetest.Until(c.T, "it works", func() (string, bool) { return "", c.works() })
	c.terminate()
}

func (c stopCase) failedStop() {
	c.online()
	if err := c.fresh().Offline(c.Context()); err == nil || !strings.Contains(err.Error(), "has failed") {
		c.Fatalf("Offline returns %v", err)
	}
	systemctl(c.T, "reset-failed")
	systemctl(c.T, "daemon-reload")
	if c.fresh().Terminate(c.Context()) == nil {
		c.Fatal("a failed stop command proves the stop")
	}
	c.wantActive(true)
	write(c.T, "/run/"+c.unit+".go", "")
	c.terminate()
}

// slowStop checks that a forced stop kills the service, but leaves its stop command running.
func (c stopCase) slowStop() {
	c.online()
	if c.fresh().Terminate(c.within(2*time.Second)) == nil {
		c.Fatal("a running stop command proves the stop")
	}
	c.await("MainPID", "0")
	c.await("SubState", "stop")
	write(c.T, "/run/"+c.unit+".go", "")
	c.terminate()
}

// overdueStop checks that a stop after the end of the lease kills without a grace period.
func (c stopCase) overdueStop() {
	c.online()
	ctx, cancel := context.WithCancel(grace.WithDue(c.Context(), time.Now()))
	defer time.AfterFunc(2*time.Second, cancel).Stop() // a deadline would shorten the grace period too
	if c.fresh().Terminate(ctx) == nil {
		c.Fatal("a running stop command proves the stop")
	}
	c.await("MainPID", "0")
	write(c.T, "/run/"+c.unit+".go", "")
	c.terminate()
}

// stoppedByHand checks that a probe finds a failed stop that clusd did not see, and follows the
// advice in the error.
func (c stopCase) stoppedByHand() {
	systemctl(c.T, "start", c.unit)
	systemctl(c.T, "stop", c.unit)
	c.wantActive(true)
	err := c.fresh().Terminate(c.Context())
	if err == nil {
		c.Fatal("a failed stop command proves the stop")
	}
	_, record, _ := strings.Cut(err.Error(), "by hand, remove ")
	c.must(os.Remove("/run/" + c.unit + ".work"))
	c.must(os.Remove(record))
	c.terminate()
}

func (c stopCase) failedStart() {
	if c.fresh().Online(c.Context()) == nil {
		c.Fatal("it has started")
	}
	c.terminate()
}

func (c stopCase) noRestart() {
	for range 7 { // more than StartLimitBurst
		c.online()
		systemctl(c.T, "kill", "--signal=KILL", c.unit)
		c.await("ActiveState", "failed")
	}
	c.must(c.fresh().Close())
	c.await("Restart", "on-failure")
}

func (c stopCase) refused() {
	if err := c.fresh().Online(c.Context()); types.RetryAfter(err) != types.RetryNowhere || !strings.Contains(err.Error(), "add an ExecStop=") {
		c.Fatalf("Online returns %v", err)
	}
}

func (c stopCase) escapedSession() {
	c.online()
	if c.fresh().(types.Suspender).Suspend(c.Context()) == nil {
		c.Error("it counts as suspended")
	}
	c.terminate()
	if left, err := os.ReadFile("/sys/fs/cgroup/session/cgroup.procs"); err != nil || len(left) > 0 {
		c.Errorf("its session has the processes %q (%v)", left, err)
	}
}
