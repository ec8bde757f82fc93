// Package portcheck tests the firewalls between machines on which clusd does not run yet. clusctl
// runs [Serve] on all of them at once, and talks to it in lines of JSON:
//
//  1. clusctl sends a [Request]. The machine opens its ports, and prints a [Reply].
//  2. When all have replied, clusctl sends the list of each machine's [Peer]s. The machine tries
//     them, and prints another Reply.
//  3. When all have replied, clusctl closes the input. The machine closes its ports.
//
// The ports serve nothing. A TCP connection is never accepted, because the kernel's handshake is
// proof enough. A datagram is never answered, and counts only if it has a peer's random token.
package portcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// Lifetime limits how long the ports stay open.
const Lifetime = 2 * time.Minute

const (
	answerTimeout = 5 * time.Second // allows for two lost SYNs, and for a peer that begins late
	sendEvery     = 100 * time.Millisecond
	maxInput      = 1 << 20 // bytes
	maxToken      = 64      // bytes
)

// Request names the ports that a machine opens.
type Request struct {
	Address netip.Addr
	TCP     []uint16
	UDP     uint16 // 0: none
	Token   string // the contents of the datagrams that the machine sends
}

// Peer is another machine.
type Peer struct {
	Address netip.Addr
	TCP     []uint16 // to connect to
	UDP     uint16   // to send datagrams to; 0: none
	Token   string   // of the datagrams that it sends
}

// Reply ends a step.
type Reply struct {
	Closed  []Closed     `json:",omitempty"`
	Unheard []netip.Addr `json:",omitempty"` // the peers from which no datagram came
	Taken   bool         `json:",omitempty"` // another program has the UDP port
}

// Closed is a TCP port to which no connection was made.
type Closed struct {
	To    netip.AddrPort
	Cause string
}

// Serve is a machine's part of a test. If the input stalls, the ports close after Lifetime.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	var senders sync.WaitGroup
	defer senders.Wait()
	ctx, cancel := context.WithTimeout(ctx, Lifetime)
	defer cancel()
	input, output := json.NewDecoder(io.LimitReader(in, maxInput)), json.NewEncoder(out)
	var r Request
	if err := input.Decode(&r); err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	udp, taken, err := r.listen(ctx)
	if err != nil {
		return err
	}
	if err = output.Encode(Reply{Taken: taken}); err != nil {
		return err
	}
	var peers []Peer
	if err = input.Decode(&peers); err != nil {
		return fmt.Errorf("read the peers: %w", err)
	}
	senders.Go(func() { send(ctx, udp, r.Token, peers) })
	var reply Reply
	var dialers sync.WaitGroup
	dialers.Go(func() { reply.Closed = Connect(ctx, peers) })
	if r.UDP != 0 && !taken {
		reply.Unheard = receive(udp, peers)
	}
	dialers.Wait()
	if err = errors.Join(ctx.Err(), output.Encode(reply)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// listen opens the ports until ctx ends. A TCP port that another program has can be tested all the
// same. If one has the UDP port, taken is set and the socket has another port.
func (r *Request) listen(ctx context.Context) (udp *net.UDPConn, taken bool, err error) {
	if !r.Address.IsValid() || r.Address.IsUnspecified() {
		return nil, false, errors.New("the request names no address")
	}
	for _, port := range r.TCP {
		l, failed := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(r.Address, port)))
		if failed == nil {
			context.AfterFunc(ctx, func() { _ = l.Close() })
		} else if !errors.Is(failed, syscall.EADDRINUSE) {
			return nil, false, failed
		}
	}
	udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.Address, r.UDP)))
	if taken = errors.Is(err, syscall.EADDRINUSE); taken {
		udp, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.Address, 0)))
	}
	if err != nil {
		return nil, false, err
	}
	context.AfterFunc(ctx, func() { _ = udp.Close() })
	return udp, taken, nil
}

// send sends datagrams until ctx ends. Like heartbeats, they come from the listening port.
func send(ctx context.Context, udp *net.UDPConn, token string, peers []Peer) {
	for {
		for _, p := range peers {
			if p.UDP != 0 {
				_, _ = udp.WriteToUDPAddrPort([]byte(token), netip.AddrPortFrom(p.Address, p.UDP)) // the peer reports the loss
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(sendEvery):
		}
	}
}

// receive waits for a datagram from each peer, and returns those from which none came.
func receive(udp *net.UDPConn, peers []Peer) (unheard []netip.Addr) {
	awaited := map[string]bool{}
	for _, p := range peers {
		awaited[p.Token] = true
	}
	_ = udp.SetReadDeadline(time.Now().Add(answerTimeout)) // if it is closed, Read fails too
	for token := make([]byte, maxToken); len(awaited) > 0; {
		n, err := udp.Read(token)
		if err != nil {
			break
		}
		delete(awaited, string(token[:n]))
	}
	for _, p := range peers {
		if awaited[p.Token] {
			unheard = append(unheard, p.Address)
		}
	}
	return unheard
}

// Connect tries the TCP ports of the peers, and returns the closed ones in the same order.
func Connect(ctx context.Context, peers []Peer) (closed []Closed) {
	var all []*Closed
	var wg sync.WaitGroup
	for _, p := range peers {
		for _, port := range p.TCP {
			c := &Closed{To: netip.AddrPortFrom(p.Address, port)}
			all = append(all, c)
			wg.Go(func() { c.Cause = dial(ctx, c.To) })
		}
	}
	wg.Wait()
	for _, c := range all {
		if c.Cause != "" {
			closed = append(closed, *c)
		}
	}
	return closed
}

// dial returns why a port cannot be reached, or "".
func dial(ctx context.Context, to netip.AddrPort) string {
	conn, err := (&net.Dialer{Timeout: answerTimeout}).DialContext(ctx, "tcp", to.String())
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	if err != nil {
		return "no answer"
	}
	conn.Close()
	return ""
}
