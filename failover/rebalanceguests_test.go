package failover

import (
	"testing"

	"clusd/internal/api/migration"
)

func TestRebalanceNamesKindOfMove(t *testing.T) {
	//nolint:exhaustive // Best is no result
	for want, offer := range map[migration.Kind]migration.Offer{migration.Live: {Live: true}, migration.Quick: {Quick: true}, migration.None: {}} {
		e := newEstate(2)
		e.config.Cluster.Migrations = true
		for range 2 {
			_, r := e.add(1)
			r.Guest = true
		}
		e.configure()
		for _, l := range e.Live.Resources {
			l.Offer = &offer
		}
		if moves := e.rebalance().Moves; len(moves) != 1 || moves[0].Migration != want || moves[0].Guests == "" {
			t.Errorf("%s: %+v", want, moves)
		}
	}
}

func TestGuestServesWhileItMigratesLive(t *testing.T) {
	e := newEstate(2)
	e.add(1)
	e.configure()
	for kind, missing := range map[migration.Kind]int{migration.Live: 0, migration.Quick: 1} { //nolint:exhaustive // a ticket has no other kind
		l := e.Live.Resources["rG0"]
		l.State, l.Ticket = ResourceOfflinePending, &Ticket{Kind: kind, Stage: TicketSending}
		if v := e.Service("G0"); len(v.Missing) != missing || len(v.Running) != 1-missing {
			t.Errorf("%s: %+v", kind, v)
		}
	}
}
