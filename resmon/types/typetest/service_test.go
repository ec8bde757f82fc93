//go:build system || long

package typetest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/scope"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// booted is set in the test process that runs inside the booted systemd.
const booted = "CLUSD_TEST_BOOTED"

func TestMain(m *testing.M) {
	if os.Getenv(booted) != "" && strings.HasPrefix(os.Args[1], "-test.") {
		os.Exit(m.Run())
	}
	typetest.Main(m, registry)
}

func registry() (*types.Registry, error) { return types.NewRegistry(types.Generic()) }

// units is the directory for runtime units, in the tests' private /run.
const units = "/run/systemd/system"

// boot turns a shell into systemd as init of new PID, mount and cgroup namespaces, sharing this
// process's /run.
const boot = `mount -t proc proc /proc && umount -R -l /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup && mount -t tmpfs tmpfs /etc/systemd/system &&
mount -t tmpfs tmpfs /var/lib &&
mkdir /etc/systemd/system/test.target.wants && ln -s ` + units + `/box.service /etc/systemd/system/test.target.wants/ &&
exec /lib/systemd/systemd --system --unit=test.target --log-target=console --log-level=warning`

// startSystemd boots a systemd with the given services, each a name and its [Service] lines. It
// returns systemd's PID and cgroup.
func startSystemd(t *testing.T, services map[string]string) (pid int, group string) {
	t.Helper()
	need.Programs(t, "/lib/systemd/systemd", "systemctl", "unshare", "nsenter")
	group, err := scope.NewCgroup(fmt.Sprintf("test-systemd-%d", os.Getpid()))
	if err != nil {
		t.Fatalf("systemd needs a control group: %v", err)
	}
	write(t, filepath.Join(units, "test.target"), "[Unit]\nDefaultDependencies=no\n")
	for name, lines := range services {
		write(t, filepath.Join(units, name+".service"), "[Unit]\nDefaultDependencies=no\n[Install]\nWantedBy=test.target\n[Service]\n"+lines+"\n")
	}
	// A cgroup namespace is rooted at its first process's cgroup, so start that process there.
	cmd := inGroup(t, group, "unshare", "--cgroup", "--mount", "sh", "-c", boot)
	cmd.Env = append(os.Environ(), "container=test", "SYSTEMD_UNIT_PATH=/run/systemd/transient:/etc/systemd/system:"+units, "SYSTEMD_GENERATOR_PATH=/nowhere")
	cmd.SysProcAttr.Cloneflags = unix.CLONE_NEWPID
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // kills its whole namespace
		_ = cmd.Wait()
		if err := errors.Join(scope.Root{Cgroup: group}.KillAll(context.Background()), os.RemoveAll("/run/systemd")); err != nil {
			t.Error(err)
		}
	})
	typetest.Until(t, "systemd takes requests", func() (string, bool) { _, err := os.Stat("/run/systemd/private"); return "", err == nil })
	return cmd.Process.Pid, group
}

// inGroup returns a command that starts in the given cgroup and a new session.
func inGroup(t *testing.T, group string, args ...string) *exec.Cmd {
	t.Helper()
	at, err := os.Open(group)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { at.Close() })
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(at.Fd()), Setsid: true, Pdeathsig: unix.SIGKILL}
	return cmd
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// state returns a unit's state: "active", "inactive" or "failed".
func state(unit string) string {
	out, _ := exec.Command("systemctl", "is-active", unit).Output() // its exit status says the same
	return strings.TrimSpace(string(out))
}

func systemctl(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("systemctl", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// runBooted runs the current test again in the namespaces of a systemd, which answers only there.
// The process starts in the cgroup dir, which runBooted creates.
func runBooted(t *testing.T, systemd int, dir string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	cmd := inGroup(t, dir, "nsenter", "--pid", "--mount", "--cgroup", "--target", fmt.Sprint(systemd), os.Args[0], "-test.run=^"+t.Name()+"$")
	if end, limited := t.Deadline(); limited { // so that a hang prints the stacks of that process
		cmd.Args = append(cmd.Args, fmt.Sprint("-test.timeout=", time.Until(end)*9/10))
	}
	cmd.Env = append(os.Environ(), booted+"=1")
	if err := cmd.Run(); err != nil {
		t.Error(err)
	}
}

// TestUnit boots a systemd, and runs itself again in its namespaces.
func TestUnit(t *testing.T) {
	if os.Getenv(booted) != "" {
		serviceAsUnit(t)
		return
	}
	write(t, filepath.Join(units, "called.socket"), "[Unit]\nDefaultDependencies=no\n[Install]\nWantedBy=test.target\n[Socket]\nListenStream=/run/called\n")
	write(t, filepath.Join(units, "reached.target"), "[Unit]\nDefaultDependencies=no\nAfter=clusd.service\n") // as multi-user.target is
	pid, group := startSystemd(t, map[string]string{
		"box":      `ExecStart=/bin/sh -c 'echo "$CLUSD_SERVICE_PARAMETERS" >/run/parameters; exec sleep 1000'`,
		"stubborn": "Restart=always\nRestartSec=0\nTimeoutStopSec=infinity\n" + `ExecStart=/bin/sh -c 'trap "" TERM; touch /run/deaf; while :; do sleep 1; done'`,
		"writer":   "ExecStart=/bin/sh -c 'while :; do echo >>/run/writes; sleep 0.01; done'\nExecStop=/bin/true",
		"leaver":   "KillMode=process\nExecStart=/bin/sh -c 'sleep 1000 & exec sleep 1000'",
		"broken":   "Type=oneshot\nExecStart=/bin/false",
		"forking":  "Type=forking\nGuessMainPID=no\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'sleep 1000 &'", // as those of scripts in /etc/init.d are
		"once":     "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true",
		"umbrella": "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n[Unit]\nWants=member.service",
		"member":   "ExecStart=sleep 1000\n[Unit]\nPartOf=umbrella.service\nAfter=umbrella.service",
		"called":   "ExecStart=sleep 1000",
		"server": "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c :\n" + // as nfs-server is
			"ExecReload=/bin/sh -c 'until test -e /run/reloaded; do sleep 0.01; done'\n[Unit]\nWants=helper.service",
		"helper": "ExecStart=sleep 1000\n[Unit]\nPartOf=server.service",
		"slow":   "ExecStart=sleep 1000\nExecStop=/bin/sh -c 'until test -e /run/written; do sleep 0.01; done'", // as a database that writes its buffers
		"late":   "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'until test -e /run/ready; do sleep 0.01; done'",
		"clusd":  "ExecStart=sleep 1000\nExecStop=/bin/sh -c 'until test -e /run/over; do sleep 0.01; done'",
		"last":   "ExecStart=sleep 1000\n[Unit]\nAfter=reached.target",
		"brief":  "RemainAfterExit=yes\nExecStart=/bin/sh -c 'until test -e /run/enough; do sleep 0.01; done'",
	})
	runBooted(t, pid, filepath.Join(group, "clusd"))
}

// stopped fails the test if systemd has processes of a unit.
func stopped(t *testing.T, unit string) {
	t.Helper()
	if s := state(unit); s != "inactive" && s != "failed" {
		t.Errorf("called stopped, but it is %s", s)
	}
	if b, _ := os.ReadFile("/sys/fs/cgroup/system.slice/" + unit + ".service/cgroup.procs"); len(b) > 0 {
		t.Errorf("called stopped, but it has left processes: %s", b)
	}
}

// quiet is a stub Env that discards the status.
type quiet struct{ types.Env }

func (quiet) Status(string, uint64)    {}
func (quiet) Progress(string)          {}
func (quiet) Publish(types.Properties) {}

// opened returns an instance in this process, so that the test can call it concurrently.
func opened(t *testing.T, reg *types.Registry, r types.Resource) types.Instance {
	t.Helper()
	kind, err := reg.Find(r.Type)
	if err != nil {
		t.Fatal(err)
	}
	i, err := kind.Code.Open(quiet{}, r)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// staysAlive checks that a unit counts as alive during and after an optional systemctl job, which
// lasts until a file exists.
func staysAlive(t *testing.T, reg *types.Registry, r types.Resource, verb, until string, states ...string) {
	t.Helper()
	i := opened(t, reg, r)
	if err := i.Online(t.Context()); err != nil {
		t.Fatal(err)
	}
	if verb != "" {
		systemctl(t, verb, "--no-block", r.Name)
	}
	for _, now := range states {
		typetest.Until(t, r.Name+" is "+now, func() (string, bool) {
			out, _ := exec.Command("systemctl", "show", "--property=SubState", "--value", r.Name).Output()
			return string(out), strings.TrimSpace(string(out)) == now
		})
		if err := i.IsAlive(t.Context()); err != nil {
			t.Errorf("while it is %s: %v", now, err)
		}
		write(t, until, "")
	}
	if err := i.Terminate(t.Context()); err != nil {
		t.Error(err)
	}
	stopped(t, r.Name)
}

// upgraded checks that the end of a start is noticed although systemd re-executed itself meanwhile
// and so reports no result.
func upgraded(t *testing.T, late types.Instance) {
	t.Helper()
	online := make(chan error, 1)
	go func() { online <- late.Online(t.Context()) }()
	typetest.Until(t, "it starts", func() (string, bool) { return state("late"), state("late") == "activating" })
	systemctl(t, "daemon-reexec")
	write(t, "/run/ready", "")
	select {
	case err := <-online:
		if err != nil {
			t.Errorf("online while systemd is upgraded: %v", err)
		}
	case <-time.After(typetest.Patience):
		t.Fatal("the end of the start was not noticed")
	}
	if err := late.Terminate(t.Context()); err != nil {
		t.Error(err)
	}
}

// shutDown checks that systemd leaves a service running while clusd is shutting down, and that
// clusd can stop it then.
func shutDown(t *testing.T, i types.Instance) {
	t.Helper()
	systemctl(t, "start", "clusd", "called.socket")
	if err := errors.Join(i.Online(t.Context()), i.IsAlive(t.Context())); err != nil {
		t.Fatal(err)
	}
	systemctl(t, "stop", "--no-block", "clusd", "called.socket", "called")
	typetest.Until(t, "it waits for clusd", func() (string, bool) {
		out, _ := exec.Command("systemctl", "list-jobs", "--no-legend").Output()
		jobs := strings.Join(strings.Fields(string(out)), " ")
		return jobs, strings.Contains(jobs, "called.service stop waiting")
	})
	if err := i.Offline(t.Context()); err != nil {
		t.Error(err)
	}
	stopped(t, "called")
	if s := state("clusd"); s != "deactivating" {
		t.Errorf("clusd is %s", s)
	}
	write(t, "/run/over", "")
}

// ordered checks whether a running unit is ordered to stop after clusd. A unit that starts after
// clusd must not be, because systemd breaks such a cycle by dropping a job.
func ordered(t *testing.T, reg *types.Registry, r types.Resource, want bool) {
	t.Helper()
	r.Properties["StartupParameters"] = "some"
	i := opened(t, reg, r)
	if err := errors.Join(i.Online(t.Context()), i.IsAlive(t.Context())); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("systemctl", "show", "--property=Before,Environment", r.Name).Output()
	if got := strings.Contains(string(out), "clusd.service"); err != nil || got != want || !strings.Contains(string(out), "=some") {
		t.Errorf("%s has %s (%v), want an order: %t", r.Name, out, err, want)
	}
	if err := i.Terminate(t.Context()); err != nil {
		t.Error(err)
	}
}

// suspended tests that a unit is frozen and resumed, and then killed while it is frozen. A unit
// with a stop command is stopped instead, unless AllowSuspend is 1.
func suspended(t *testing.T, n *typetest.Node, writer, other types.Resource) {
	t.Helper()
	const budget = 4 * time.Second // for a busy machine
	writes := func() int { b, _ := os.ReadFile("/run/writes"); return len(b) }
	writer.Properties[types.AllowSuspend] = uint32(1)
	writer.Group, other.Group = "a", "b"
	n.Run(resmon.Online, writer, resmon.Onlined)
	n.Run(resmon.Online, other, resmon.Onlined)
	n.StopBudget(budget)
	lapse := func(incarnation uint64) int {
		n.Lease(incarnation, guard.Now()+int64(budget))
		n.Wait("its suspension", func(e resmon.Event) bool {
			return e.Kind == resmon.Suspended && slices.Equal(e.Resources, []string{writer.ID})
		})
		return writes()
	}
	frozen := lapse(3)
	n.Failure(other)
	stopped(t, other.Name)
	if writes() != frozen {
		t.Error("a suspended unit has written")
	}
	n.Lease(3, 1<<62)
	typetest.Until(t, "it is resumed", func() (string, bool) { return "", writes() > frozen })
	frozen = lapse(4)
	n.Lease(4, 0)
	n.Failure(writer)
	stopped(t, writer.Name)
	if writes() != frozen {
		t.Error("a suspended unit has written before it was killed")
	}
	n.Lease(5, 1<<62)
	n.Run(resmon.Online, writer, resmon.Onlined)
	typetest.Until(t, "it runs again", func() (string, bool) { return "", writes() > frozen })
}

// serviceAsUnit checks Generic Service as a unit of a real systemd.
func serviceAsUnit(t *testing.T) {
	t.Helper()
	typetest.Until(t, "systemd has booted", func() (string, bool) { return state("test.target"), state("test.target") == "active" })
	reg, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, reg)
	service := func(name string) types.Resource {
		return types.Resource{
			ID: name, Name: name, Type: "Generic Service", Properties: types.Properties{"ServiceName": name},
			PendingTimeout: typetest.Patience, DeadlockTimeout: typetest.Patience, IsAlive: 20 * time.Millisecond, LooksAlive: time.Hour,
		}
	}

	// The unit is enabled, so it is already running. A starting clusd stops it.
	box := service("box")
	box.Properties["StartupParameters"] = `a "b" 5%`
	n.Run(resmon.Check, box, resmon.Active)
	n.Run(resmon.Terminate, box, resmon.Stopped)
	stopped(t, "box")
	n.Run(resmon.Online, box, resmon.Onlined)
	typetest.Until(t, "it has its parameters", func() (string, bool) {
		got, _ := os.ReadFile("/run/parameters")
		return string(got), string(got) == `a "b" 5%`+"\n"
	})
	if e := n.Run(resmon.Offline, box, resmon.Stopped); e.Reason != "" || state("box") != "inactive" {
		t.Errorf("offline: %+v, it is %s", e, state("box"))
	}

	// Its exit is a failure, which IsAlive detects.
	n.Run(resmon.Online, box, resmon.Onlined)
	systemctl(t, "kill", "--signal=KILL", "box")
	if e := n.Failure(box); !strings.Contains(e.Reason, "box.service is failed (failed)") {
		t.Errorf("failure: %+v", e)
	}

	// A unit that ignores SIGTERM and that systemd restarts is not reported as stopped too early.
	stubborn := service("stubborn")
	n.Run(resmon.Online, stubborn, resmon.Onlined)
	typetest.Until(t, "it ignores SIGTERM", func() (string, bool) { _, err := os.Stat("/run/deaf"); return "", err == nil })
	n.Run(resmon.Terminate, stubborn, resmon.Stopped)
	stopped(t, "stubborn")

	// Processes that a stopped unit leaves behind are killed too.
	leaver := service("leaver")
	n.Run(resmon.Online, leaver, resmon.Onlined)
	n.Run(resmon.Offline, leaver, resmon.Stopped)
	stopped(t, "leaver")

	// A unit that systemd keeps active without a process fails when its last process exits. A unit
	// that never has a process gets a warning.
	forking := service("forking")
	n.Run(resmon.Online, forking, resmon.Onlined)
	systemctl(t, "kill", "--signal=KILL", "forking")
	if e := n.Failure(forking); !strings.Contains(e.Reason, "forking.service is active (exited)") {
		t.Errorf("failure: %+v", e)
	}
	n.Run(resmon.Online, service("once"), resmon.Onlined)
	n.Wait("a warning that nothing runs", func(e resmon.Event) bool {
		return e.Kind == resmon.StatusText && strings.Contains(e.Text, "runs nothing")
	})

	staysAlive(t, reg, service("server"), "reload", "/run/reloaded", "reload", "exited")
	staysAlive(t, reg, service("brief"), "", "/run/enough", "running", "exited")
	staysAlive(t, reg, service("slow"), "restart", "/run/written", "stop", "running")
	upgraded(t, opened(t, reg, service("late")))
	shutDown(t, opened(t, reg, service("called")))
	ordered(t, reg, service("member"), true)
	ordered(t, reg, service("last"), false)

	// A unit that runs nothing itself fails with its part.
	umbrella := service("umbrella")
	n.Run(resmon.Online, umbrella, resmon.Onlined)
	systemctl(t, "kill", "--signal=KILL", "member")
	if e := n.Failure(umbrella); !strings.Contains(e.Reason, "member.service is failed") {
		t.Errorf("failure: %+v", e)
	}
	stopped(t, "umbrella")

	// A service's triggers stop and start with it.
	called := service("called")
	systemctl(t, "enable", "--now", "called.socket")
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(resmon.Online, called, resmon.Onlined)
		if s := state("called.socket"); s != "active" {
			t.Errorf("its socket is %s", s)
		}
		n.Run(end, called, resmon.Stopped)
		if c, err := net.Dial("unix", "/run/called"); err == nil {
			c.Close()
			t.Error("the next connection starts it")
		}
		stopped(t, "called")
	}

	// The guardian stops the unit at the end of the lease.
	n.Run(resmon.Online, box, resmon.Onlined)
	n.Lease(1, 0)
	n.Failure(box)
	stopped(t, "box")
	n.Lease(2, 1<<62)
	suspended(t, n, service("writer"), service("slow"))

	if e := n.Run(resmon.Online, service("broken"), resmon.OnlineFailed); !e.Proved || !strings.Contains(e.Reason, `"failed"`) {
		t.Errorf("a unit that cannot be started: %+v", e)
	}
	if e := n.Run(resmon.Online, service("nothing"), resmon.OnlineFailed); !strings.Contains(e.Reason, "nothing.service") {
		t.Errorf("a unit that is not there: %+v", e)
	}
}
