package clusdb

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/peer"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// A refused copy tells the members where it waits, so that their status shows it. Nothing else
// depends on the notice.

// copyNotice begins the request of the call. The address of the copy follows.
const copyNotice = "copy at "

// CopyNoticeInterval is how often a refused copy must call Announce to stay in the status.
const CopyNoticeInterval = 5 * time.Second

// Announce tells the replicas that the copy in dir waits at address. It ignores those that do not
// answer, and waits for them until ctx ends.
func (e *CopiedError) Announce(ctx context.Context, dir, address string) error {
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	if err != nil {
		return err
	}
	cred, err := loadCredentials(dir)
	if err != nil {
		return err
	}
	var wg sync.WaitGroup
	for _, addr := range e.Peers {
		wg.Go(func() { _, _ = callMember(ctx, cred, id, addr, copyNotice+address) })
	}
	wg.Wait()
	return nil
}

// receiveCopyNotice handles the call of Announce.
func (db *DB) receiveCopyNotice(from peer.Identity, address string) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return refused(peer.ErrBadRequest, "the notice of a copy has no valid address")
	}
	db.reportCopy(from, at.Addr(), "waits for confirmation", 3*CopyNoticeInterval)
	return nil
}

// reportCopy shows for some time that the machine at an address uses the identity of a member.
func (db *DB) reportCopy(of peer.Identity, at netip.Addr, state string, life time.Duration) {
	cause := fmt.Errorf("the machine at %s %s", at.Unmap().WithZone(""), state)
	if own := db.members.Load().Find(uint64(of.Copy)).GetAddresses(); len(own) > 0 {
		cause = fmt.Errorf("its address is %s, and %w", own[0], cause)
	}
	db.Conditions().Report(condition.Spec{
		Kind: health.NodeCopied, Peer: of.Node, Text: "has a copy that is refused", Delay: condition.AtOnce, Expires: life,
		Advice: "disable clusd on the copy; if it is to replace the node, run clusd confirm-machine there",
	}, cause)
}
