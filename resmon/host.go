package resmon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"clusd/resmon/guard"
	"clusd/resmon/pb"
)

// host is the connection to a resource host.
type host struct {
	m       *Monitor
	name    string
	process int
	handle  *processHandle
	conn    *grpc.ClientConn
	client  pb.HostClient
	died    chan struct{} // closed when the process is dead
	gone    chan struct{} // closed when, besides, its slots know it
	ending  string        // why the guardian was stopping everything, and kills this host at the end of that; guarded by the Monitor's mu

	mu      sync.Mutex // guards what follows
	reason  string     // why it was killed, or how it ended
	hungFor []string   // resources for which it was killed
	ended   chan struct{}
	told    bool
}

var (
	errHostGone = errors.New("the resource host has died")          // a call got no answer
	errNoHost   = errors.New("the guardian gives no resource host") // because it stops everything, or none can be started
)

// hostNamed returns the host of a name, started if there is none.
func (m *Monitor) hostNamed(ctx context.Context, name string) (*host, error) {
	for {
		g, err := m.guardianNow(ctx)
		if err != nil {
			return nil, err
		}
		var reply guard.HostReply
		if err = g.link.Call(ctx, guard.OpHost, guard.HostRequest{Name: name}, &reply); err != nil {
			return nil, fmt.Errorf("%w: %w", errNoHost, err)
		}
		m.mu.Lock()
		h := m.hosts[name]
		m.mu.Unlock()
		if h == nil {
			if h, err = m.dial(reply, true); err != nil {
				return nil, err
			}
		}
		if h.process == reply.Process {
			return h, nil
		}
		select {
		case <-h.gone: // an earlier one, not cleaned up yet
		case <-time.After(10 * time.Millisecond): // or the answer is of an earlier one, and h may live long: ask again
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// dial connects to a host, and watches it unless its resources are to be adopted first.
func (m *Monitor) dial(r guard.HostReply, watch bool) (*host, error) {
	conn, err := grpc.NewClient("unix:"+r.Socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, fmt.Errorf("connect to a resource host: %w", err)
	}
	h := &host{
		m: m, name: r.Name, process: r.Process, handle: openProcess(r.Process), conn: conn, client: pb.NewHostClient(conn),
		died: make(chan struct{}), gone: make(chan struct{}), ended: make(chan struct{}),
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if other := m.hosts[r.Name]; other != nil { // of this process, or of the one that has replaced it since
		_ = conn.Close() // never used
		return other, nil
	}
	m.hosts[r.Name] = h
	go func() { // ends with the process, which may outlive the monitor
		h.handle.wait()
		close(h.died)
	}()
	if watch {
		m.wg.Go(h.watch)
	}
	return h, nil
}

// watch takes the states that the host tells, until it is dead.
func (h *host) watch() {
	ctx, cancel := context.WithCancel(h.m.ctx)
	defer cancel()
	silence := time.AfterFunc(h.m.o.HostSilence, func() {
		h.kill(fmt.Sprintf("it said nothing for %v", h.m.o.HostSilence), "")
	})
	defer silence.Stop()
	go func() {
		select {
		case <-h.died:
			cancel()
		case <-ctx.Done():
		}
	}()
	stream, err := h.client.Watch(ctx, &pb.WatchRequest{Beat: int64(h.m.o.HostSilence / 4)}, grpc.WaitForReady(true))
	progress := map[string]uint64{}
	for err == nil {
		var s *pb.State
		if s, err = stream.Recv(); err == nil {
			silence.Reset(h.m.o.HostSilence)
			h.take(s, progress)
		}
	}
	if h.m.ctx.Err() == nil {
		h.markLost()
	}
	_ = h.conn.Close() // the process is dead, or the monitor ends
}

// take handles one state. progress holds what was told of each resource last.
func (h *host) take(s *pb.State, progress map[string]uint64) {
	if s.GetId() == "" {
		return
	}
	m := h.m
	m.mu.Lock()
	slot := m.slots[s.GetId()]
	if slot == nil || slot.host != h {
		m.mu.Unlock()
		return
	}
	event := Event{Number: slot.speaksFor(), Resource: slot.id, StatusInformation: s.GetInformation(), Host: h.process}
	if s.GetProgress() != progress[slot.id] {
		progress[slot.id] = s.GetProgress()
		if s.GetProgress() > 0 {
			event.Kind, event.Text = Progress, s.GetProgressText()
			m.events.add(event)
			if slot.progress != nil {
				slot.progress(0)
			}
		}
	}
	if s.GetText() != slot.text || s.GetInformation() != slot.information {
		slot.text, slot.information = s.GetText(), s.GetInformation()
		event.Kind, event.Text = StatusText, s.GetText()
		m.events.add(event)
	}
	if public, by := pb.ToProperties(s.GetPublished()), s.GetPublishedBy(); by != slot.publicBy || !reflect.DeepEqual(public, slot.public) {
		slot.public, slot.publicBy = public, by
		if len(public) > 0 {
			m.events.add(Event{Kind: Published, Number: event.Number, Resource: slot.id, Published: public, Host: h.process})
		}
	}
	if s.GetPhase() == pb.Phase_FAILED {
		slot.failedAs = s // it may come before the answer to the Online that it follows
		if s.GetNumber() == slot.number {
			slot.fail(s.GetReason())
		}
	}
	m.mu.Unlock()
	if s.GetHung() {
		h.kill("a poll did not return within DeadlockTimeout", slot.id)
	}
}

// kill ends the process. The resource, if any, is the one for which it hangs.
func (h *host) kill(reason, resource string) {
	h.mu.Lock()
	if h.reason == "" {
		h.reason = "was killed: " + reason
	}
	if resource != "" {
		h.hungFor = append(h.hungFor, resource)
	}
	h.mu.Unlock()
	h.handle.kill()
	go func() { _ = h.conn.Close() }() // a process that hangs in the kernel keeps its sockets open
}

// exited takes the guardian's word that the process is dead, and how it ended.
func (h *host) exited(reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reason == "" {
		h.reason = reason
	}
	if !h.told {
		h.told = true
		close(h.ended)
	}
}

// awaitEnd returns when the slots know of the end of the host, or when the monitor ends, after which nobody tells them.
func (h *host) awaitEnd() {
	select {
	case <-h.gone:
	case <-h.m.ctx.Done():
	}
}

// haltReason says why the guardian stops everything, and kills this host at the end of that; "": it does not.
func (h *host) haltReason() string {
	h.m.mu.Lock()
	defer h.m.mu.Unlock()
	return h.ending
}

// why says how the host ended.
func (h *host) why() string {
	if ending := h.haltReason(); ending != "" {
		return ending
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return "it " + h.reason
}

// hostEnd is how long a host whose connection has ended may take to be reaped.
const hostEnd = 10 * time.Second

// releaseName has the guardian start another process for the next who asks for this host, when this one hangs in the kernel.
func (h *host) releaseName() {
	ctx, cancel := context.WithTimeout(h.m.ctx, hostEnd)
	defer cancel()
	if g, err := h.m.guardianNow(ctx); err == nil {
		_ = g.link.Call(ctx, guard.OpKill, guard.HostReply{Name: h.name, Process: h.process}, nil) // it says that the process does not end
	}
}

// markLost makes sure that the process is dead, and lets its resources know.
func (h *host) markLost() {
	m := h.m
	h.handle.kill()
	dead := true
	select {
	case <-h.died:
	case <-time.After(hostEnd):
		dead = false
	}
	running := guard.Running(m.o.Dir, h.name)       // without m.mu: the disk may be slow, and leases do not wait for it
	_ = os.Remove(guard.CallsFile(m.o.Dir, h.name)) // the next host of the name makes it anew
	if !dead {
		h.releaseName() // before its resources know: they ask for a host at once, and would get this one again
	}
	select { // for the reason: the guardian says it right after
	case <-h.ended:
	case <-time.After(100 * time.Millisecond):
	}
	h.mu.Lock()
	reason := "the resource host " + h.reason
	if h.reason == "" {
		reason = "the resource host has died"
	}
	blamed, suspects := h.hungFor, false
	h.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if !dead {
		for _, id := range slices.Concat(running, blamed) {
			if s := m.slots[id]; s != nil {
				s.hungHosts = append(s.hungHosts, h)
			}
		}
	}
	if ending := cmp.Or(m.ending, h.ending); ending != "" {
		reason = ending // that is why the guardian kills hosts
	} else if len(blamed) == 0 {
		blamed, suspects = running, len(running) > 1
	}
	event := Event{Kind: HostLost, Reason: reason, Host: h.process}
	if len(blamed) == 1 {
		event.Resource = blamed[0]
	}
	m.events.add(event)
	for _, id := range blamed {
		if s := m.slots[id]; s != nil {
			s.alone, s.suspect = true, suspects
		}
	}
	for _, s := range m.slots {
		if s.host == h {
			s.host = nil
			s.fail(reason)
		}
	}
	if m.hosts[h.name] == h {
		delete(m.hosts, h.name)
	}
	close(h.gone)
}
