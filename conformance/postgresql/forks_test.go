//go:build long

package postgresql

import (
	"os"
	"testing"
)

// A standby follows through several promotions within one segment of WAL. It is copied only if a
// file in the middle of the primary's WAL is really gone.
func TestWALOfMissedPromotions(t *testing.T) {
	c := start(t, options{})
	primary, standbys := c.roles()
	absent := standbys[0]
	c.check(absent.Service.PowerOff())
	c.awaitOutput(absent.Name+" Down", "status")
	for range 2 { // a clean shutdown would begin a new segment
		var started string
		c.check(c.query(floating, "SELECT pg_postmaster_start_time()::text", &started), killProcess(primary, isPostmaster))
		c.await(func() error {
			return c.expect(floating, "NOT pg_is_in_recovery() AND pg_postmaster_start_time() > '"+started+"'", "true")
		})
		c.commit()
	}
	c.check(absent.Service.Start())
	c.verify()
	c.wantNoCopies()

	primary, standbys = c.roles()
	absent = standbys[0]
	var gone string
	c.check(absent.Service.PowerOff(), c.query(floating, switchWAL))
	c.commit()
	c.check(c.query(floating, "SELECT pg_walfile_name(pg_switch_wal() - 1)", &gone), c.query(floating, "CHECKPOINT"))
	c.commit()
	c.mark(absent)
	c.check(os.Remove(c.data(primary)+"/pg_wal/"+gone), absent.Service.Start())
	c.verify()
	c.wantMarked(absent, "~old")
}
