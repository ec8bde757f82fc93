package agent

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"clusd/internal/workload/drbd/drbddev"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

const (
	connectInterval = 2 * time.Second // between two connections of one epoch
	// maxRefusals tells a lasting refusal from a handshake with a peer that had not yet seen the epoch.
	maxRefusals = 5
)

// link is what the supervisor remembers of its connections.
type link struct {
	dialed   time.Time
	dialing  bool // it has not ended its last connection itself
	refusals int  // in a row, in the present epoch

	// permit is the content of the record that the last swap has stored for a Connect. It is zero if
	// that swap has failed, or was for another action.
	permit rule.Record
}

// contentOf returns a record without the fields that only tell one swap from another.
func contentOf(r rule.Record) rule.Record {
	r.Serial, r.Writer = 0, 0
	return r
}

// retriesConnect reports whether a step only repeats the last Connect, and so needs no swap.
func (s *supervisor) retriesConnect(step rule.Step) bool {
	permit := s.link.permit
	return step.Action == rule.Connect && !s.facts.Locked && contentOf(s.record) == permit && contentOf(*step.Record) == permit
}

func (s *supervisor) mayConnect() bool {
	return s.facts.Epoch != s.record.Epoch || time.Since(s.link.dialed) >= connectInterval
}

// observeLink counts the handshakes after which DRBD has given up.
func (s *supervisor) observeLink() {
	l, f := &s.link, &s.facts
	if l.dialing && f.Link == rule.StandAlone {
		l.dialing = false
		l.refusals++
	}
	if f.Linked() || f.Epoch != s.record.Epoch {
		l.refusals = 0
	}
	f.Refused = l.refusals >= maxRefusals
}

// endpoints returns the addresses of both copies. The peer is the one that the record names.
func (s *supervisor) endpoints() (drbddev.Endpoints, error) {
	var both [2]netip.AddrPort
	for i, c := range s.record.Copies {
		node, address := s.node(c.Node), s.config.addresses[c.Node]
		if len(node.Addresses) > 0 && (len(s.config.addresses) == 0 || hasDetour(node, address)) {
			address, _ = netip.ParseAddr(node.Addresses[0]) // checked below
		}
		if !address.IsValid() {
			return drbddev.Endpoints{}, fmt.Errorf("no address of %s is known", node.Name)
		}
		both[i] = netip.AddrPortFrom(address, s.config.port)
	}
	return drbddev.Endpoints{Local: both[s.facts.Self], Remote: both[1-s.facts.Self]}, nil
}

// hasDetour reports whether the network of a configured address has failed, and another one works.
func hasDetour(node types.PeerView, configured netip.Addr) bool {
	return slices.Contains(node.Failed, configured.String()) && !slices.Contains(node.Failed, node.Addresses[0])
}

func (s *supervisor) endpointsChanged() bool {
	now, unknown := s.endpoints()
	return unknown == nil && now != s.claim.Endpoints
}

// linkIsOutdated reports whether a new connection would have other settings.
func (s *supervisor) linkIsOutdated() bool {
	return s.endpointsChanged() || s.facts.Paused && !s.holdsResync()
}

func (s *supervisor) connect(ctx context.Context, h *held) (err error) {
	f := &s.facts
	s.link.dialed, f.Epoch, f.Locked, f.Emptied = time.Now(), s.record.Epoch, false, false
	if h.Endpoints, err = s.endpoints(); err != nil {
		return err
	}
	if err = s.run.writeClaim(h.claim); err != nil {
		return err
	}
	if err = s.setPause(ctx, h); err != nil {
		return err
	}
	secret := hmac.New(sha256.New, []byte(s.config.secret))
	fmt.Fprint(secret, f.Epoch)
	err = h.Connect(ctx, h.Endpoints, base64.RawURLEncoding.EncodeToString(secret.Sum(nil)), s.record.Copies[f.Self].Standing == rule.Behind)
	s.link.dialing = err == nil
	return err
}

// setPause keeps the next connection from copying. Its handshake can still prove that the copy is
// current.
func (s *supervisor) setPause(ctx context.Context, h *held) error {
	switch pause := s.holdsResync(); {
	case pause == h.status.Paused:
		return nil
	case pause:
		return h.PauseResync(ctx)
	}
	return h.ResumeResync(ctx)
}
