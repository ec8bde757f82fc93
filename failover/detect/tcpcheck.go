package detect

import (
	"context"
	"errors"
	"io"
	"time"
)

// tcpCheckInterval is the time between two TCP checks of a lost link, and the timeout of one.
const tcpCheckInterval = time.Second

// checkLostLinks begins the TCP checks that are due. The caller holds d.mu.
func (d *Detector) checkLostLinks(now time.Time) {
	for _, p := range d.beats.peers {
		for _, l := range p.links {
			if !l.isLost || p.inc == 0 {
				l.answers = 0
			} else if now.Sub(l.checked) >= tcpCheckInterval {
				l.checked = now
				link := l.Link
				d.wg.Go(func() { d.recordAnswer(l, d.answersTCP(link)) })
			}
		}
	}
}

// recordAnswer counts the result of a TCP check. A link that has answered for a while keeps its
// verdict if a busy peer misses two checks.
func (d *Detector) recordAnswer(l *linkState, answered bool) {
	const spare = 2
	d.mu.Lock()
	before := l.answers
	if answered {
		l.answers = min(before+1, tcpAnswers+spare)
	} else {
		l.answers = max(before-1, 0)
	}
	changed := (before >= tcpAnswers) != (l.answers >= tcpAnswers)
	d.mu.Unlock()
	if changed {
		d.changed()
	}
}

// answersTCP reports whether the peer's process answers on its gossip port. A connection does not
// prove that, because the kernel accepts it for a process that hangs. So the check sends an empty
// label, and waits until memberlist closes the connection because of it.
func (d *Detector) answersTCP(l Link) bool {
	const labelHeader = 244
	deadline := time.Now().Add(tcpCheckInterval)
	ctx, cancel := context.WithDeadline(d.ctx, deadline)
	defer cancel()
	c, err := d.cfg.Network.Dial(ctx, l.Local.Addr(), l.Remote)
	if err != nil {
		return false
	}
	defer c.Close()
	if err = c.SetDeadline(deadline); err == nil {
		_, err = c.Write([]byte{labelHeader, 0})
	}
	if err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	return errors.Is(err, io.EOF)
}
