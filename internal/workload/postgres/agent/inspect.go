package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file looks for what will cause trouble later. Its frequent queries use only the database
// postgres, so they never hold up CREATE DATABASE or DROP DATABASE.

const (
	inspectionInterval = 5 * time.Second
	// localeInterval is how long a locale counts as present. Each check of one starts a process.
	localeInterval = time.Minute
)

// remarks are the parts of one finding.
type remarks struct{ details, advice []string }

// add notes a trouble if it has any subjects. The format has one %s for them.
func (r *remarks) add(subjects []string, format, advice string) {
	const most = 3
	if len(subjects) == 0 {
		return
	}
	list := strings.Join(subjects[:min(len(subjects), most)], ", ")
	if len(subjects) > most {
		list += " and more"
	}
	r.details, r.advice = append(r.details, fmt.Sprintf(format, list)), append(r.advice, advice)
}

func (s *supervisor) remark(kind postgres.FindingKind, r remarks) {
	s.findings.Set(kind, strings.Join(r.details, "; "), strings.Join(r.advice, "; "))
}

// inspector is the state of the inspections.
type inspector struct {
	unlogged     unloggedScan
	collations   collationWatch
	lackingSlots []string
	localesFound map[string]time.Time // when each was last loaded
	failure      string               // of the last inspection
}

// runInspections inspects at intervals, and when the state of the instance has changed.
func (s *supervisor) runInspections(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.watchSpace(ctx) })
	s.slots.synchronize.Store(pgwal.HasLogicalSlots(s.dir))
	in := inspector{localesFound: map[string]time.Time{}}
	changes := s.changes.Subscribe()
	var last postgres.Report
	for due := time.Now(); ctx.Err() == nil; changes.Wait(ctx, max(time.Until(due), task.SlowTick)) {
		now := s.situation.Load()
		if s.suspended.Load() || time.Now().Before(due) && now.Report.State == last.State && now.Report.Run == last.Run {
			continue
		}
		last, due = now.Report, time.Now().Add(inspectionInterval)
		s.inspectDisks()
		s.forgetDamage(now)
		if err := s.inspectServer(ctx, &in, now); err != nil && err.Error() != in.failure && ctx.Err() == nil {
			in.failure = err.Error()
			s.log("failed to inspect the database: %v", err)
		}
	}
}

func (s *supervisor) inspectDisks() {
	var low []string
	for _, path := range []string{s.dir.Path(), s.dir.WALHome()} {
		var disk syscall.Statfs_t
		if syscall.Statfs(path, &disk) == nil && runsLow(&disk) {
			low = append(low, path)
		}
	}
	if task.HasFinding(s.findings.List(), postgres.DiskFull) { // that says more
		low = nil
	}
	var r remarks
	r.add(low, "the disk of %s is nearly full", "make room, but delete no WAL that is in use")
	s.remark(postgres.LowSpace, r)
}

func runsLow(disk *syscall.Statfs_t) bool {
	const leastFiles = 1000
	room := disk.Bavail * uint64(disk.Bsize)
	return disk.Blocks > 0 && (room < pgdata.LeastRoom || room < pgdata.AmpleRoom && disk.Bavail < disk.Blocks/20) || disk.Files > 0 && disk.Ffree < leastFiles
}

// inspectionQuery yields pairs of a topic and a name. The columns failover and synced are read
// through JSON, because older versions lack them.
const inspectionQuery = `with slots as (
		select slot_name::text as name, slot_type, active, to_jsonb(s) as more,
			case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_lsn() end - restart_lsn as behind
		from pg_replication_slots s where not ` + isOwnSlot + ` and not temporary and wal_status <> 'lost')
	select 'retaining', name from slots where not (pg_is_in_recovery() and more @> '{"synced": true}')
		and behind > case when active then 1 << 30 when pg_is_in_recovery() then 0 else 64 << 20 end
	union select 'logical', name from slots where slot_type = 'logical' and not more @> '{"failover": true}'
	union select 'tablespace', quote_ident(spcname) from pg_tablespace where spcname !~ '^pg_'
	union select 'lowered', coalesce(nullif(concat_ws(' in ', 'role ' || quote_ident(rolname), 'database ' || quote_ident(datname)), ''), 'all roles')
		from pg_db_role_setting left join pg_roles r on r.oid = setrole left join pg_database d on d.oid = setdatabase, unnest(setconfig) c
		where c ~* '^synchronous_commit=(?!(on|true|yes|1|remote_apply)$)' and rolname is distinct from '` + postgres.Role + `'
	union select 'locale', unnest(array[datcollate::text, datctype::text]) from pg_database
	union select 'disabled', quote_ident(subname) from pg_subscription where not subenabled
	union select 'invalid', quote_ident(datname) from pg_database where datconnlimit = -2
	union select oid::text, quote_ident(datname) from pg_database
	order by 1, 2`

const (
	slotRetains = "WAL piles up for the replication slot %s"
	slotAdvice  = "let its consumer catch up, or run pg_drop_replication_slot on this node"
)

// slotsOnFullDisk names the slots that keep the WAL of a full disk. It needs no server.
func (s *supervisor) slotsOnFullDisk() (r remarks) {
	if !task.HasFinding(s.findings.List(), postgres.DiskFull) {
		return r
	}
	w, err := pgwal.List(s.dir)
	if err != nil {
		return r
	}
	slots, _ := pgwal.UserSlots(s.dir) // the server reports a damaged slot
	newest := w.Index(w.Newest())
	var names []string
	for name, start := range slots {
		if uint64(start)/w.Size+4 < newest {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	r.add(names, slotRetains, slotAdvice)
	return r
}

// inspectServer leaves the findings as they are while the server cannot be asked.
func (s *supervisor) inspectServer(ctx context.Context, in *inspector, now *situation) (failed error) {
	if now.Primary {
		in.lackingSlots = nil
		s.slots.synchronize.Store(false)
	}
	state := now.Report.State
	if !slices.Contains([]postgres.State{postgres.Primary, postgres.Streaming, postgres.CatchingUp, postgres.Waiting}, state) {
		s.remark(postgres.Unsupported, remarks{})
		s.remark(postgres.WALRetained, s.slotsOnFullDisk())
		return nil
	}
	c := s.localSession()
	defer c.Close()
	if state == postgres.Streaming && !now.Primary && now.Record != nil {
		var lacking []string
		if lacking, failed = s.followSlots(ctx, c, now); failed == nil {
			in.lackingSlots = lacking
		}
	}
	rows, err := c.Rows(ctx, inspectionQuery)
	if err != nil {
		return err
	}
	found := map[string][]string{}
	for _, row := range rows {
		found[row[0]] = append(found[row[0]], row[1])
	}
	var retained, missing remarks
	if state == postgres.Primary || state == postgres.Streaming { // otherwise its slots may soon be in use again
		retained.add(found["retaining"], slotRetains, slotAdvice)
	}
	if retained.details == nil {
		retained = s.slotsOnFullDisk()
	}
	retained.add(s.dir.StrayWAL(now.config.clone), "no data directory uses the WAL in %s", "delete that WAL unless you have moved its data away")
	missing.add(s.missingLocales(in, now.Programs, found["locale"]), "the node lacks the locale %s, so databases with it refuse logons there",
		"install the locale, and restart the instance")
	missing.add(in.lackingSlots, "the logical slot %s is not synchronized yet, so a promotion of this node would lose it",
		"keep its consumer running")
	s.remark(postgres.WALRetained, retained)
	s.remark(postgres.MissingOnNode, missing)
	s.remark(postgres.Unsupported, s.unsupported(in, now, found))
	var disabled remarks
	if now.Primary {
		disabled.add(found["disabled"], "the subscription %s is disabled", "after a restore or an undo, copy its tables again before you enable it")
	}
	s.remark(postgres.SubscriptionOff, disabled)
	return cmp.Or(failed, s.inspectCollations(ctx, &in.collations, c, now))
}

// unsupported leaves what all nodes have in common to the primary.
func (s *supervisor) unsupported(in *inspector, now *situation, found map[string][]string) (r remarks) {
	if err := s.slots.unmoved.Load(); err != nil {
		r.add([]string{(*err).Error()}, "the WAL was not moved (%s)", "remove the cause, and restart the instance")
	}
	r.add(s.dir.UnreadableFiles(), "the server cannot read %s, so no node can be repaired from it", "move that out of the data directory")
	if !now.Primary {
		return r
	}
	var unlogged []string
	for _, oid := range in.unlogged.databases(s.dir) {
		unlogged = append(unlogged, found[oid]...)
	}
	advice := "create the slot with the option failover"
	if now.Programs.Major < syncMajor {
		advice = fmt.Sprintf("only PostgreSQL %d and later can synchronize slots", syncMajor)
	}
	r.add(found["lowered"], "synchronous_commit is lowered for %s, so a failover can lose commits", "reset synchronous_commit")
	r.add(found["invalid"], "the database %s is invalid, because its DROP DATABASE has not ended", "drop it, or restore to an earlier time")
	r.add(found["tablespace"], "the tablespace %s prevents copies to standbys", "empty and drop the tablespace")
	r.add(unlogged, "every restart or failover empties the unlogged tables in %s", "run ALTER TABLE ... SET LOGGED")
	r.add(found["logical"], "a failover loses the logical slot %s", advice)
	return r
}

// missingLocales returns the locales that PostgreSQL's programs cannot load on this node.
func (s *supervisor) missingLocales(in *inspector, p pgdata.Programs, locales []string) (missing []string) {
	for _, name := range locales {
		if name == "C" || name == "POSIX" || name == "C.UTF-8" || time.Since(in.localesFound[name]) < localeInterval {
			continue
		}
		_, err := s.dir.Owner().Query(p.Path("postgres"), "-C", "lc_time", "-D", s.dir.Path(), "--config-file="+os.DevNull, "--lc-time="+name)
		if err == nil {
			in.localesFound[name] = time.Now()
		} else if strings.Contains(err.Error(), `"lc_time"`) {
			missing = append(missing, strconv.Quote(name))
		}
	}
	return missing
}

// unloggedScan finds unlogged tables by their files. It remembers each database by its OID, and
// lists only the directories that have changed.
type unloggedScan map[string]scannedDatabase

type scannedDatabase struct {
	changed  time.Time
	unlogged bool
}

// databases returns the OIDs of the databases that have unlogged tables or sequences.
func (u *unloggedScan) databases(d pgdata.Directory) (oids []string) {
	next := unloggedScan{}
	all, _ := d.Below("base").Names() // the server reports its lack
	for _, oid := range all {
		database, seen := d.Below("base").Below(oid), (*u)[oid]
		info, err := os.Stat(database.Path())
		if err != nil {
			continue
		}
		if !info.ModTime().Equal(seen.changed) {
			names, _ := database.Names() // it was dropped
			seen = scannedDatabase{info.ModTime(), slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, "_init") })}
		}
		if time.Since(seen.changed) > inspectionInterval { // otherwise the next change may get the same time
			next[oid] = seen
		}
		if seen.unlogged {
			oids = append(oids, oid)
		}
	}
	*u = next
	return oids
}
