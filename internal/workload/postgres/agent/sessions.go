package agent

import (
	"fmt"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/resmon/types"
)

// This file says how to reach the servers of the members.

// A source waits this long for a standby, or for a copy, that takes no data.
const (
	streamPatience = 10 * time.Second
	copyPatience   = time.Minute
)

// localSession returns a session with this node's server. Any goroutine may call it.
func (s *supervisor) localSession() *pgclient.Session {
	c := &pgclient.Session{Target: fmt.Sprintf("host=%s port=%d sslmode=disable", s.run.Sockets(), s.latest.Load().port)}
	if now := s.situation.Load(); now != nil {
		c.Major = now.Programs.Major
	}
	return c
}

// sessionOn returns a session with the server on another node, at its own address.
func (s *supervisor) sessionOn(p types.PeerView) *pgclient.Session {
	c := s.localSession()
	c.Target, c.Password = s.target(p)+" require_auth=scram-sha-256", s.latest.Load().replicationPassword
	return c
}

func (s *supervisor) target(p types.PeerView) string {
	return fmt.Sprintf("host=%s port=%d sslmode=%s", p.Addresses[0], s.latest.Load().port, s.sslMode())
}

// connectionString is for the programs of PostgreSQL. They notice a dead source within 10 s. The
// source gives up on them after patience: while it waits to send, it cannot release their slot, and
// its checkpoints may wait for that.
func (s *supervisor) connectionString(p types.PeerView, patience time.Duration) string {
	return fmt.Sprintf("%s user=%s passfile=%s connect_timeout=2 keepalives_idle=4 keepalives_interval=2 keepalives_count=3 "+
		"tcp_user_timeout=10000 options=-ctcp_user_timeout=%d",
		s.target(p), postgres.Role, s.run.PasswordFile(), patience.Milliseconds())
}
