package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/opnums/admin"
)

// Only a client with read access learns that the node has no quorum.
func TestLostQuorumIsNamed(t *testing.T) {
	f := newFixture(t)
	reader := f.browser("reader")
	f.ok(f.db.Close())
	cfg := f.server.cfg
	var err error
	cfg.DB, err = clusdb.Open(clusdb.Options{Dir: f.dir, Logger: zerolog.Nop(), Reserve: 1, PreventQuorum: true})
	f.ok(err)
	t.Cleanup(func() { f.ok(cfg.DB.Close()) })
	cfg.Cluster, err = admin.New(admin.Config{DB: cfg.DB, Engine: cfg.Engine, NodeName: "N1"})
	f.ok(err)
	alone := &fixture{TB: t, server: NewServer(cfg), mux: f.mux, doc: f.doc, served: f.served}
	alone.listen()

	returning, stranger := alone.as(""), alone.as("")
	returning.client.Jar = reader.client.Jar // cookies do not depend on the port
	stranger.header.Set("Cookie", cookieName+"=unknown")
	for _, u := range []*user{returning, alone.as("reader")} {
		u.want(http.StatusServiceUnavailable, "GET /session", "", `"noQuorum":true`, "no quorum on N1")
	}
	for _, u := range []*user{stranger, alone.as("nobody")} {
		if got := u.want(http.StatusServiceUnavailable, "GET /session", ""); strings.Contains(got, "noQuorum") || strings.Contains(got, "N1") {
			t.Errorf("a client without access got %s", got)
		}
	}
}
