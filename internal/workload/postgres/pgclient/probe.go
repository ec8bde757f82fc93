package pgclient

import (
	"context"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
)

// Probe is what a server says of itself.
type Probe struct {
	ID                 string
	Standby, Streaming bool
	Replayed           postgres.LSN
	// Position is the end of a standby's WAL. It is 0 until the server has read all that it has.
	Position       postgres.LSN
	Sent           postgres.LSN // the end of the WAL of the server from which it streams
	Starved        bool         // it has replayed every complete record, and has no stream
	Blocked        bool         // its replay waits for a session
	Paused         bool
	PendingRestart bool
	StandbyNames   string
	Overridden     bool   // another file overrides a setting of replication
	SoundRole      bool   // postgres.Role has its rights
	Superuser      string // another one that may log on
}

// The server asks for a stream, or waits for more, only when it has read its own WAL to the end.
// The positions are read after that is known, because the columns are evaluated in order.
const probeQuery = `select current_setting('cluster_name'), pg_is_in_recovery(),
	case when exists (select from pg_stat_activity where backend_type = 'startup' and wait_event = 'RecoveryRetrieveRetryInterval')
		then 'starved' when pg_last_wal_receive_lsn() is not null then 'asked' end,
	pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn(),
	(select latest_end_lsn from pg_stat_wal_receiver where status = 'streaming' and last_msg_receipt_time is not null),
	case when pg_is_in_recovery() then pg_is_wal_replay_paused() end,
	bool_or(pending_restart),
	bool_or(name in ('synchronous_standby_names', 'synchronous_commit', 'primary_conninfo', 'primary_slot_name')
		and source = 'configuration file' and sourcefile not like '%/` + pgconf.OwnFile + `'),
	current_setting('synchronous_standby_names'),
	exists (select from pg_stat_activity where backend_type = 'startup'
		and (wait_event_type in ('Lock', 'BufferPin') or wait_event like 'RecoveryConflict%')),
	exists (select from pg_authid where rolname = '` + postgres.Role + `' and rolsuper and rolreplication and rolcanlogin
		and coalesce(rolvaliduntil = 'infinity', true) and oid not in (select setrole from pg_db_role_setting)),
	(select rolname from pg_authid where rolname <> '` + postgres.Role + `' and rolsuper and rolcanlogin order by oid limit 1)
	from pg_settings`

// Probe asks the server for its state.
func (c *Session) Probe(ctx context.Context) (Probe, error) {
	row, err := c.Row(ctx, 13, probeQuery)
	if err != nil {
		return Probe{}, err
	}
	p := Probe{
		ID: row[0], Standby: row[1] == "t", Replayed: postgres.ParseLSN(row[3]), Streaming: row[5] != "", Sent: postgres.ParseLSN(row[5]),
		Paused: row[6] == "t", PendingRestart: row[7] == "t", Overridden: row[8] == "t", StandbyNames: row[9],
		Starved: row[2] == "starved", Blocked: row[10] == "t", SoundRole: row[11] == "t", Superuser: row[12],
	}
	if p.Standby && row[2] != "" {
		p.Position = max(p.Replayed, postgres.ParseLSN(row[4]))
	}
	return p, nil
}
