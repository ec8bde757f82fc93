package main

import (
	"encoding/hex"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/oiweiwei/gokrb5.fork/v9/test/testdata"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// Each kind of error has its own exit code.
func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
	}{
		{nil, 0},
		{errors.New("?"), exit.Failure},
		{client.Status(31), exit.Failure},
		{exit.Usagef("?"), exit.Usage},
		{client.Status(5), exit.Refused},
		{client.Status(5013), exit.NotFound},
		{client.Status(2), exit.NotFound},
		{&net.OpError{Err: errors.New("?")}, exit.NoServer},
		{client.Status(notReady), exit.NoServer},
		{exit.Errorf(exit.Unhealthy, "?"), exit.Unhealthy},
		{exit.Errorf(exit.Timeout, "?"), exit.Timeout},
	} {
		if code := exit.Code(exit.Classify(t.Context(), c.err)); code != c.code {
			t.Errorf("%v: exit code %d, not %d", c.err, code, c.code)
		}
	}
}

// A service without a home directory can be configured through the environment.
func TestHomeless(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CONFIG_HOME", "")
	a := newApp()
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_HOST": "node1", "CLUSCTL_USER": clusterUser, "CLUSCTL_PASSWORD": "secret"}[name]
	}
	if cfg, err := a.config(t.Context()); err != nil || cfg.Password != "secret" {
		t.Errorf("%+v: %v", cfg, err)
	}
}

// A password is asked for once, however many connections there are.
func TestPasswordOnce(t *testing.T) {
	a := newApp()
	a.hosts, a.user, a.input = []string{"node1"}, clusterUser, strings.NewReader("typed\n")
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_PROFILE": filepath.Join(t.TempDir(), "none")}[name]
	}
	for range 2 {
		if cfg, err := a.config(t.Context()); err != nil || cfg.Password != "typed" {
			t.Errorf("password %q: %v", cfg.Password, err)
		}
	}
}

// With Kerberos the configuration has no password, which login would save in the profile.
func TestTicketsOnly(t *testing.T) {
	const expired, valid = "5967044e", "7fffffff" // seconds since 1970
	cache, err := hex.DecodeString(strings.ReplaceAll(testdata.CCACHE_TEST, expired, valid))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tickets")
	if err := os.WriteFile(path, cache, 0o600); err != nil {
		t.Fatal(err)
	}
	a := newApp()
	a.hosts, a.kerberos = []string{"node1"}, true
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_PROFILE": path + ".none", "KRB5_CONFIG": path + ".none", "KRB5CCNAME": path, "CLUSCTL_PASSWORD": "secret"}[name]
	}
	if cfg, err := a.config(t.Context()); err != nil || cfg.Tickets == nil || cfg.Password != "" {
		t.Errorf("tickets %v, password %q: %v", cfg.Tickets, cfg.Password, err)
	}
}

// The flag and the command print the same line, without a cluster.
func TestVersion(t *testing.T) {
	want := "clusctl unknown, " + runtime.Version() + ", " + runtime.GOOS + "/" + runtime.GOARCH + "\n"
	for _, arg := range []string{"--version", "version"} {
		var out strings.Builder
		root := newApp().root()
		root.SetOut(&out)
		root.SetArgs([]string{arg})
		if err := root.Execute(); err != nil || out.String() != want {
			t.Errorf("clusctl %s printed %q (%v), want %q", arg, &out, err, want)
		}
	}
}
