package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgwal"
)

// walPeers are the other members, as sources of unarchived segments.
type walPeers struct {
	sessions map[string]*pgclient.Session // by node
	current  func() bool                  // reports whether the local server is still the same
}

func (s *Service) walPeers(now *situation) walPeers {
	peers := walPeers{map[string]*pgclient.Session{}, func() bool {
		later := s.situation()
		return later.RunsMember() && later.Report.Run == now.Report.Run && !s.instance.Suspended()
	}}
	for _, p := range now.View.Peers {
		sameEpoch := p.Node == now.Record.Primary.Node || ledgerOf(now, p).Epoch == now.Record.Epoch
		if p.Up && len(p.Addresses) > 0 && p.Node != now.config.Node && sameEpoch {
			peers.sessions[p.Node] = s.instance.SessionOn(p)
		}
	}
	return peers
}

func (p walPeers) close() {
	for _, c := range p.sessions {
		c.Close()
	}
}

// boundWithoutLedger asks a primary that publishes no ledger, such as one of clusd 0.3, how far it
// has archived. It does so only if this standby holds a segment for it. The bound is "" on failure.
func (p walPeers) boundWithoutLedger(ctx context.Context, now *situation, holds bool) (bound string, asked bool) {
	for _, peer := range now.View.Peers {
		if c := p.sessions[peer.Node]; holds && c != nil && peer.Node == now.Record.Primary.Node && ledgerOf(now, peer).Epoch == "" {
			row, err := c.Row(ctx, 1, `select least(pg_walfile_name(pg_current_wal_flush_lsn() + 1) collate "C",
				(select min(left(name, 24) collate "C") from pg_ls_archive_statusdir() where name ~ '^[0-9A-F]{24}[.]ready$'))`)
			if err != nil {
				return "", true
			}
			return row[0], true
		}
	}
	return "", false
}

// fetch copies a segment from any member that has all of it.
func (p walPeers) fetch(ctx context.Context, w *pgwal.Listing, name string) error {
	for node, c := range p.sessions {
		row, err := c.Row(ctx, 1, "select count(*) > 0 from pg_ls_archive_statusdir() where name in ('"+name+".ready', '"+name+".done')")
		if err != nil {
			c.Close()
			delete(p.sessions, node)
		} else if row[0] == "t" && pgwal.StoreSegment(w.Dir, name, w.Size, func(to io.Writer) error { return p.download(ctx, c, name, to) }) == nil {
			return w.Mark(name, false)
		}
	}
	return errors.New("no member has sent " + name)
}

// download reads beyond the end, which proves that the file has not been recycled meanwhile.
func (p walPeers) download(ctx context.Context, c *pgclient.Session, name string, to io.Writer) error {
	const chunk = 512 << 10
	for at := 0; ; at += chunk {
		row, err := c.Row(ctx, 1, fmt.Sprintf("select encode(pg_read_binary_file('pg_wal/%s', %d, %d), 'hex')", name, at, chunk))
		switch {
		case !p.current():
			return errors.New("the local server has stopped")
		case err != nil || row[0] == "":
			return err
		}
		if _, err = io.Copy(to, hex.NewDecoder(strings.NewReader(row[0]))); err != nil {
			return err
		}
	}
}
