//go:build system || long

package resmon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	hostmain "clusd/resmon/host"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// TestMain lets the test binary play every part of a node: a guardian, a resource host, a clusd
// controlled through standard input, and an application.
func TestMain(m *testing.M) {
	mode := ""
	if len(os.Args) > 1 {
		mode = os.Args[1]
	}
	switch mode {
	case "guardian":
		exit(guard.Run(guard.Options{Reporter: fileReporter, Reboot: pretendReboot}))
	case "resource-host":
		exit(hostmain.Run(testTypes()))
	case "test-clusd":
		exit(runClusd(os.Args[2]))
	case "test-app":
		runApp(os.Args[2:])
	case "test-sweep":
		exit(Sweep(Options{Dir: os.Args[2], Types: testTypes()}, guard.Options{Reboot: pretendReboot}))
	default:
		os.Exit(runTests(m))
	}
}

// runTests runs the tests, and also fails on race reports from child processes.
func runTests(m *testing.M) int {
	dir, err := os.MkdirTemp("", "race")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	os.Setenv("GORACE", "atexit_sleep_ms=0 log_path="+filepath.Join(dir, "race"))
	code := m.Run()
	found, _ := filepath.Glob(filepath.Join(dir, "race.*"))
	for _, f := range found {
		if b, _ := os.ReadFile(f); bytes.Contains(b, []byte("DATA RACE")) {
			fmt.Fprintf(os.Stderr, "%s\n", b)
			code = 1
		}
	}
	return code
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// testTypes returns the types that all test processes use.
func testTypes() *types.Registry {
	r, err := types.NewRegistry(slices.Concat(types.Generic(), address.Kinds(), []types.Kind{
		{Info: types.Info{Name: "Faulty"}, Code: faulty{}},
		{Info: types.Info{Name: "Talker"}, Code: talker{}},
		{Info: types.Info{Name: "Virtual Machine"}, Code: fileGuests{}},
	}))
	if err != nil {
		panic(err)
	}
	return r
}

// fileReporter is a guard.Reporter that writes into a directory.
type reportDir string

func fileReporter(peers string) (guard.Reporter, error) { return reportDir(peers), nil }

func (d reportDir) ServerDead(_ context.Context, incarnation uint64) error {
	return os.WriteFile(filepath.Join(string(d), "server-dead"), fmt.Append(nil, incarnation), 0o600)
}

func (d reportDir) Stopped(_ context.Context, incarnation uint64) error {
	return os.WriteFile(filepath.Join(string(d), "stopped"), fmt.Append(nil, incarnation), 0o600)
}

// pretendReboot stands in for resetting the machine.
func pretendReboot() {
	_ = os.WriteFile(os.Getenv("TEST_REBOOT_FILE"), []byte("reboot"), 0o600)
}

// The messages between a test and the clusd that it started, one per line.
type (
	toClusd struct {
		Do     *Command `json:",omitempty"`
		Detach bool     `json:",omitempty"`
		Stop   bool     `json:",omitempty"`
		Lease  bool     `json:",omitempty"` // renew from now on
		Cut    bool     `json:",omitempty"` // stop renewing
	}
	fromClusd struct {
		Event  *Event  `json:",omitempty"`
		Status *Status `json:",omitempty"`
		Error  string  `json:",omitempty"`
		Done   bool    `json:",omitempty"`
	}
)

// The lease of test-clusd, like that of a node with 4 heartbeats of 250 ms.
const (
	testRenew = 250 * time.Millisecond
	testLease = time.Second
	testStop  = 250 * time.Millisecond
)

// leaseEnv sets a longer lease, for tests in which it must not expire by accident.
const leaseEnv = "TEST_LEASE"

// runClusd is the part of clusd that deals with resources.
func runClusd(options string) error {
	signal.Ignore(syscall.SIGPIPE)
	var o Options
	if err := json.Unmarshal([]byte(options), &o); err != nil {
		return err
	}
	o.Types = testTypes()
	out := make(chan fromClusd, 1000)
	said := make(chan struct{}) // closed when the last line is out
	go func() {
		enc := json.NewEncoder(os.Stdout)
		for m := range out {
			_ = enc.Encode(m)
			if m.Done {
				close(said)
				return
			}
		}
	}()
	m, err := Start(context.Background(), o)
	if err != nil {
		out <- fromClusd{Error: err.Error(), Done: true}
		<-said
		return err
	}
	s := m.Status()
	out <- fromClusd{Status: &s}
	go func() {
		for e := range m.Events() {
			out <- fromClusd{Event: &e}
		}
	}()
	renew := make(chan bool)
	length, err := time.ParseDuration(os.Getenv(leaseEnv))
	if err != nil {
		length = testLease
	}
	until := guard.Now() + int64(length)
	m.Lease(1, until)
	go func() {
		tick := time.NewTicker(testRenew)
		on, incarnation := true, uint64(1)
		for {
			select {
			case on = <-renew:
				incarnation++ // the old one is Down, as after an expired lease
				until = guard.Now() + int64(length)
			case <-tick.C:
			}
			if on = on && guard.Now() < until; on {
				until = guard.Now() + int64(length)
				m.Lease(incarnation, until)
			}
		}
	}()
	in := json.NewDecoder(os.Stdin)
	for {
		var c toClusd
		if err := in.Decode(&c); err != nil {
			return errors.New("standard input has ended")
		}
		switch {
		case c.Do != nil:
			m.Do(*c.Do)
		case c.Lease, c.Cut:
			renew <- c.Lease
		case c.Detach, c.Stop:
			end := m.Stop
			if c.Detach {
				end = m.Detach
			}
			text := ""
			if err := end(context.Background()); err != nil {
				text = err.Error()
			}
			out <- fromClusd{Error: text, Done: true}
			<-said
			return nil
		}
	}
}

// strayEnv names the cgroup.procs file of a cgroup outside clusd's.
const strayEnv = "TEST_STRAY"

// runApp is a test application. It writes its PID to a file and then acts on its remaining
// arguments.
func runApp(args []string) {
	for _, a := range args {
		switch a {
		case "ignore-term":
			signal.Ignore(unix.SIGTERM)
		case "fork":
			// A daemon has its own session and no parent.
			start(os.Args[0], "test-app", "daemon")
		case "daemon":
			start(os.Args[0], "test-app", "sleep")
			os.Exit(0)
		case "exit":
			os.Exit(3)
		case "su": // move to another cgroup, and run a child without our environment or session
			if err := os.WriteFile(os.Getenv(strayEnv), []byte("0"), 0); err != nil {
				panic(err)
			}
			os.Clearenv()
			start(os.Args[0], "test-app", "sleep")
		case "sleep":
		}
	}
	for { // an empty select would count as a deadlock in a binary without cgo
		time.Sleep(time.Hour)
	}
}

func start(args ...string) {
	attr := &os.ProcAttr{Env: os.Environ(), Files: []*os.File{nil, nil, nil}, Sys: &syscall.SysProcAttr{Setsid: true}}
	if _, err := os.StartProcess(args[0], args, attr); err != nil {
		panic(err)
	}
}
