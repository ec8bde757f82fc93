package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"clusd/cmd/clusctl/internal/logins"
)

func TestChoiceOfLogin(t *testing.T) {
	type env = map[string]string
	path := filepath.Join(t.TempDir(), "clusctl.yaml")
	start := func(variables env) *app {
		a := newApp()
		a.quiet = true
		a.getenv = func(name string) string { return env{"CLUSCTL_PROFILE": path}[name] + variables[name] }
		return a
	}
	add := func(name, cluster string) {
		l := &logins.Login{Name: name, Cluster: cluster, ClusterID: name, Hosts: []string{name + "1", name + "2"}, User: "admin", Password: "of-" + name}
		if _, err := start(nil).saveLogin(io.Discard, l); err != nil {
			t.Fatal(err)
		}
	}
	connection := func(a *app) string {
		cfg, err := a.config(t.Context())
		if err != nil {
			return err.Error()
		}
		return fmt.Sprintln(cfg.Nodes, cfg.User, cfg.Password)
	}
	add("lab", "TEST")
	add("copy", "SHOP")
	add("prod", "SHOP")
	const lab, prod = "[lab1 lab2] admin of-lab", "[prod1 prod2] admin of-prod"
	for _, c := range []struct {
		flags string
		env   env
		want  string
	}{
		{"", nil, prod},
		{"", env{"CLUSCTL_LOGIN": "LAB"}, lab},
		{"--login lab", env{"CLUSCTL_LOGIN": "prod", "CLUSCTL_HOST": "prod1", "CLUSCTL_USER": "ann", "CLUSCTL_PASSWORD": "x"}, lab},
		{"--login typo", nil, `there is no login "typo"; saved logins: copy, lab, prod`},
		{"--host lab", env{"CLUSCTL_LOGIN": "prod"}, lab},
		{"--host test", nil, lab},
		{"--host shop", nil, "several clusters, with the logins copy, prod"},
		{"--host LAB2:135", nil, "[LAB2:135] admin of-lab"},
		{"--host lab1,prod2", nil, "[prod2] admin of-prod"},
		{"--host lab1.example", nil, "no password"},
		{"--host lab1,copy1", nil, "no password"},
		{"--login prod --host lab1", nil, "no password"},
	} {
		a := start(c.env)
		if err := a.root().ParseFlags(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		for range 2 { // as after a lost connection
			if got := connection(a); !strings.Contains(got, c.want) {
				t.Errorf("%q with %v: got %q, want %q", c.flags, c.env, got, c.want)
			}
		}
	}

	running := start(nil)
	connection(running)
	add("other", "OTHER")
	if got := connection(running); !strings.Contains(got, prod) {
		t.Errorf("a running command has followed the current login to %s", got)
	}
}
