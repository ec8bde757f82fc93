package fileserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// Win32 result codes.
const (
	statusOK           = 0
	statusBadFunction  = 1
	statusReadFault    = 30
	statusBadParameter = 87
)

// requestTimeout limits a request, and also the restart after it.
const requestTimeout = 2 * time.Minute

var errServerOffline = errors.New("the file server is not online")

// Control answers a fileserver.Request.
func (s *server) Control(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	if code != control.CallFileServer {
		return nil, statusBadFunction
	}
	var r fileserver.Request
	if json.Unmarshal(in, &r) != nil {
		return nil, statusBadParameter
	}
	ctx, cancel := types.Sooner(ctx, errors.New("the file server has not finished the request in time"))
	defer cancel()
	// The request goes on without its caller, who must not leave a server half restarted.
	done := make(chan fileserver.Answer, 1)
	go func() {
		a, err := s.serve(ctx, &r)
		if err != nil {
			a = fileserver.Answer{Refusal: err.Error()}
		}
		done <- a
	}()
	var result fileserver.Answer
	select {
	case result = <-done:
	case <-ctx.Done():
		result.Refusal = context.Cause(ctx).Error()
	}
	out, _ := json.Marshal(result) // it has only strings and numbers
	return out, statusOK
}

// serve carries out one request at a time. It works with a second configuration, so a refusal
// leaves the running server as it was.
func (s *server) serve(caller context.Context, r *fileserver.Request) (a fileserver.Answer, err error) {
	if err = r.Check(); err != nil {
		return a, err
	}
	if err = s.turn.Acquire(caller, 1); err != nil {
		return a, err
	}
	defer s.turn.Release(1)
	s.mu.Lock()
	online, live := s.online, s.setup
	s.mu.Unlock()
	switch {
	case online == nil || online.Err() != nil:
		return a, errServerOffline
	case live.state == nil && r.Verb == fileserver.Show:
		return fileserver.Answer{Users: []fileserver.User{}, Note: "the server admits the Samba users in " + s.nodePasswords()}, nil
	}
	ctx, cancel := context.WithTimeout(online, requestTimeout)
	defer cancel()
	dir := filepath.Join(live.dir, "next")
	defer os.RemoveAll(dir) //nolint:errcheck // the stop removes it too
	next, err := s.stage(ctx, dir, live)
	if err != nil {
		return a, err
	}
	switch r.Verb {
	case fileserver.Show:
	case fileserver.Join:
		a.Note, err = s.join(ctx, next, r)
	case fileserver.AddUser, fileserver.SetPassword, fileserver.RemoveUser:
		err = next.changeUser(ctx, r)
	}
	if err != nil {
		return a, err
	}
	if a.Users, err = next.users(ctx); err != nil {
		return a, err
	}
	if a.Domain = strings.ToLower(next.state.Domain.Realm); r.Verb == fileserver.Show {
		return a, nil
	}
	if live.state == nil {
		a.Note = strings.TrimSuffix("the server has restarted, and now keeps its users on its disk; "+a.Note, "; ")
	}
	if err = next.state.save(); err != nil {
		return a, err
	}
	if live.state == nil || r.Verb == fileserver.Join {
		if err = s.restart(online); err != nil {
			err = fmt.Errorf("the change is stored, but the server has not restarted: %w", err)
		}
		return a, err
	}
	return a, (&sambaSetup{dir: live.dir, state: next.state}).writeUsers()
}

// stage returns the configuration for a request. A server without a state gets one, with the users
// that it has had.
func (s *server) stage(ctx context.Context, dir string, live *sambaSetup) (*sambaSetup, error) {
	if live.state == nil {
		c, err := s.createState(ctx, dir)
		if err != nil {
			return nil, err
		}
		return c, s.inherit(ctx, c)
	}
	state := &serverState{dir: live.state.dir}
	if err := errors.Join(s.refuseOptions("passdbbackend"), state.load()); err != nil {
		return nil, err
	}
	return s.configure(ctx, dir, state)
}

// restart starts the daemons again with the saved state. The shares stay in the registry.
func (s *server) restart(online context.Context) error {
	s.restarting.Lock()
	defer s.restarting.Unlock()
	ctx, cancel := context.WithTimeout(online, requestTimeout)
	defer cancel()
	err := errors.Join(s.endDaemons(ctx), s.env.Scope().Kill(ctx))
	if err == nil { // Samba remembers the IDs of SIDs, and also their absence
		_, err = tool.Run(ctx, s.env, "net", "-s", configOf(s.resource.ID), "cache", "flush")
	}
	if err == nil {
		err = s.start(ctx)
	}
	if err != nil && online.Err() == nil {
		s.env.Failed(err.Error())
	}
	return err
}
