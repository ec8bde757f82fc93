package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/cmd/clusctl/internal/logins"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// onNode returns an app on a machine whose node keeps its state in dir. The environment is env.
func onNode(t *testing.T, dir string, env map[string]string) *app {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	a := newApp()
	a.nodeConfig, a.getenv = filepath.Join(t.TempDir(), "clusd.yaml"), func(name string) string { return env[name] }
	if err := os.WriteFile(a.nodeConfig, []byte("node: {name: N1, dir: /other}\ndir: "+dir+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return a
}

// The socket is used only by a command line that names nothing else.
func TestSocketIsTheLastResort(t *testing.T) {
	dir := t.TempDir()
	missing := filepath.Join(dir, "none")
	saved := func(p logins.Login) func(*app) {
		return func(a *app) {
			if _, err := a.saveLogin(io.Discard, &p); err != nil {
				t.Error(err)
			}
		}
	}
	type env = map[string]string
	for name, c := range map[string]struct {
		env   env
		set   func(*app)
		local bool
	}{
		"nothing":                  {local: true},
		"only a password":          {env: env{"CLUSCTL_PASSWORD": "x"}, local: true},
		"socket and empty profile": {env: env{"CLUSCTL_SOCKET": missing, "CLUSCTL_PROFILE": missing}, local: true},
		"turned off":               {env: env{"CLUSCTL_SOCKET": "none"}},
		"misspelled profile":       {env: env{"CLUSCTL_PROFILE": missing}},
		"CLUSCTL_USER":             {env: env{"CLUSCTL_USER": "ann", "CLUSCTL_SOCKET": missing}},
		"CLUSCTL_HOST":             {env: env{"CLUSCTL_HOST": "n", "KRB5CCNAME": missing, "CLUSCTL_SOCKET": missing}},
		"empty --host":             {set: func(a *app) { _ = a.root().PersistentFlags().Set("host", "") }},
		"--user":                   {set: func(a *app) { a.user = "ann" }},
		"--kerberos":               {set: func(a *app) { a.kerberos = true }},
		"account in the profile":   {set: saved(logins.Login{User: "ann"})},
		"hosts in the profile":     {set: saved(logins.Login{Hosts: []string{"n"}}), env: env{"KRB5CCNAME": missing}},
		"no node":                  {set: func(a *app) { a.nodeConfig = missing }},
	} {
		a := onNode(t, dir, c.env)
		if c.set != nil {
			c.set(a)
		}
		cfg, err := a.config(t.Context())
		if (cfg.Local != nil) != c.local || c.local && err != nil || !c.local && exit.Code(err) != exit.Usage {
			t.Errorf("%s: uses the socket: %v; error: %v", name, cfg.Local != nil, err)
		}
	}
}

// Each answer of the process behind the configured socket has its advice and its exit code.
func TestSocketErrors(t *testing.T) {
	for status, want := range map[int]struct {
		code int
		text string
	}{
		http.StatusNotFound:           {exit.Usage, "an earlier version that needs an account: run clusd reload"},
		http.StatusForbidden:          {exit.Usage, "or use sudo"},
		http.StatusServiceUnavailable: {exit.NoServer, "the node is starting or stopping: see clusd status"},
	} {
		dir := t.TempDir()
		l, err := net.Listen("unix", filepath.Join(dir, "control.sock"))
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: l, Config: &http.Server{
			ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }),
		}}
		server.Start()
		err = onNode(t, dir, nil).run(t.Context(), func(*client.Client) error { return nil })
		server.Close()
		if exit.Code(err) != want.code || !strings.Contains(err.Error(), want.text) {
			t.Errorf("status %d: exit code %d, %v", status, exit.Code(err), err)
		}
	}
}

func TestJSONErrors(t *testing.T) {
	notFound := exit.Classify(t.Context(), fmt.Errorf("group \"a\":\n%w", client.Status(5013)))
	for _, c := range []struct {
		variable string
		err      error
		end      string
	}{
		{"", errors.New("x"), "clusctl: x\n"},
		{"1", exit.Usagef("x"), "clusctl: x\n" + `{"error":{"message":"x","exitCode":2}}` + "\n"},
		{"1", notFound, `","exitCode":4,"win32":5013}}` + "\n"},
	} {
		var out strings.Builder
		(&app{getenv: func(string) string { return c.variable }}).printFailure(&out, c.err)
		if !strings.HasSuffix(out.String(), c.end) {
			t.Errorf("%q does not end with %q", &out, c.end)
		}
	}
}
