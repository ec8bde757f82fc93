package agent

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

// launch starts a program as PostgreSQL's account.
func (s *supervisor) launch(path string, args []string, input string) (*pgdata.Process, error) {
	p := pgdata.NewProcess(filepath.Base(path))
	owner, keep := s.dir.Owner(), types.KeepOutput(s.env, p.Name)
	env := slices.DeleteFunc(s.env.Environ(), func(v string) bool { return strings.HasPrefix(v, "PG") && !strings.HasPrefix(v, "PGBACKREST_") })
	c := types.Command{
		Path: path, Args: args, Dir: "/", Account: &owner.Credential, NoWait: true,
		Env:    types.Override(env, "HOME="+owner.Home, "USER="+owner.Name, "LOGNAME="+owner.Name, "LC_ALL=", "LANGUAGE=", "LC_MESSAGES=C"),
		Output: func(line string) { p.Log.Add(line); keep(line) },
	}
	if input != "" {
		c.Input = []byte(input)
	}
	if err := p.Start(s.env.Scope(), c, s.wake); err != nil {
		return nil, fmt.Errorf("start %s: %w", p.Name, err)
	}
	return p, nil
}

// server is one run of the postmaster.
type server struct {
	*pgdata.Process
	id       string
	answered bool         // it has answered a query
	promoted bool         // it was told to promote itself
	raised   bool         // it runs with higher limits than the configuration has
	blind    bool         // it answers no query before its promotion
	outdated bool         // it has yet to be told that its configuration has changed
	replayed postgres.LSN // how far it has said that it has got as a standby

	stopping  atomic.Bool           // it was told to shut down
	condemned atomic.Pointer[error] // why it counts as hung
}

// end returns why the server has ended or must be killed, or nil. Any goroutine may call it.
func (v *server) end() error {
	if why := v.condemned.Load(); why != nil {
		return *why
	}
	if v.Running() {
		return nil
	}
	return v.Log.Explain("the server has stopped", v.Err)
}

// reload has the server read its configuration, if there is one.
func (v *server) reload(d pgdata.Directory) {
	if v != nil {
		v.outdated = true
		v.sendReload(d)
	}
}

// sendReload signals a server whose configuration is outdated. The signal would kill a postmaster
// that has not written its lock file yet, so a later call sends it then.
func (v *server) sendReload(d pgdata.Directory) {
	if v != nil && v.outdated && (v.answered || d.RunningServer() != 0) {
		v.outdated = false
		v.Signal(unix.SIGHUP)
	}
}
