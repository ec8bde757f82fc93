package agent

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// This file writes what clusd owns in PostgreSQL's configuration. The server starts from a file in
// the run directory, which alone has what belongs to this node or this cluster. The data directory
// gets one included file, and one block each of pg_hba.conf and pg_ident.conf.

// systemSockets is where the programs of the distributions look for a server's socket.
const systemSockets = "/run/postgresql"

// safeWrites also apply when pg_rewind recovers a directory.
var safeWrites = []postgres.Setting{{Name: "fsync", Value: "on"}, {Name: "full_page_writes", Value: "on"}, {Name: "wal_log_hints", Value: "on"}}

// configFlag names the file from which the server starts.
func configFlag(run pgdata.RunDirectory) string {
	return "--config-file=" + filepath.Join(run.Sockets(), pgconf.OwnFile)
}

// portable returns the settings that suit a copy of the directory outside the cluster.
func portable(settings []postgres.Setting) []postgres.Setting {
	return slices.DeleteFunc(slices.Clone(settings), func(s postgres.Setting) bool {
		return strings.HasPrefix(s.Name, "archive_") || strings.HasPrefix(s.Name, "ssl")
	})
}

// configuration is the state of the files of settings.
type configuration struct {
	// The tasks share this group with the loop.
	review         atomic.Pointer[review] // nil before the first start
	attempted      atomic.Pointer[application]
	ownCertificate atomic.Bool

	written     string             // the configuration that is in the files
	stored      string             // the part of it that is in the data directory
	applied     *review            // the review that it follows
	parameters  []postgres.Setting // those that are accepted
	rescuer     string             // a superuser as which root may log on, while postgres.Role is being repaired
	certificate certificate
	proven      provenSettings
	changed     time.Time // when a running server last got other settings
	waitFlag    waitFlag

	authority, judged, altered string // for the report
}

// replication is the part of the configuration that follows the record.
type replication struct {
	upstream string // a connection string, or ""
	slot     string
	told     []rule.Member
}

// standbyNames returns the value of synchronous_standby_names.
func standbyNames(told []rule.Member, strict bool) string {
	var ids []string
	for _, m := range told {
		ids = append(ids, m.ID)
	}
	switch {
	case ids == nil && !strict:
		return ""
	case ids == nil:
		ids = []string{"clusd_nobody"}
	}
	return "ANY 1 (" + strings.Join(ids, ", ") + ")"
}

// fixedSettings are passed on the command line too, where no file can override them.
func (s *supervisor) fixedSettings() []postgres.Setting {
	sockets := s.run.Sockets()
	if _, err := os.Stat(systemSockets); err == nil {
		sockets += "," + systemSockets
	}
	settings := []postgres.Setting{
		{Name: "data_directory", Value: s.dir.Path()},
		{Name: "hba_file", Value: filepath.Join(s.dir.Path(), "pg_hba.conf")},
		{Name: "ident_file", Value: filepath.Join(s.dir.Path(), "pg_ident.conf")},
		{Name: "cluster_name", Value: s.self.ID},
		{Name: "listen_addresses", Value: "*"},
		{Name: "port", Value: strconv.Itoa(s.config.port)},
		{Name: "unix_socket_directories", Value: sockets},
		{Name: "recovery_min_apply_delay", Value: "0"},
		{Name: "recovery_target_timeline", Value: "latest"},
		{Name: "restart_after_crash", Value: "off"}, // it would come back as a standby, unnoticed
	}
	for _, name := range postgres.ArchiveReaders {
		settings = append(settings, postgres.Setting{Name: name})
	}
	return append(settings, safeWrites...)
}

// notAlterable reports whether clusd undoes an ALTER SYSTEM of a setting.
func notAlterable(name string) bool {
	return postgres.Reserved(name) || postgres.Overridden(name) != "" || name == "synchronous_commit"
}

// sharedRules returns the lines for the properties TLS and AccessRules. Their comments tell them
// from those of Allow.
func sharedRules(requireTLS bool, rules string) string {
	var b strings.Builder
	if requireTLS {
		fmt.Fprintln(&b, "hostnossl all,replication all all reject #", postgres.PropTLS)
	}
	for rule := range strings.Lines(rules) {
		fmt.Fprintln(&b, strings.TrimSpace(rule), "#", postgres.PropAccessRules)
	}
	return b.String()
}

// accessRules lets root and the nodes log on as postgres.Role. For anybody else, the shared rules
// come first, and then the allowed networks.
func accessRules(peers []types.PeerView, shared string, allow []netip.Prefix) string {
	var b strings.Builder
	fmt.Fprintf(&b, "local all,replication %s peer map=clusd\n", postgres.Role)
	for _, p := range peers {
		for _, text := range p.Addresses {
			if a, err := netip.ParseAddr(text); err == nil {
				fmt.Fprintf(&b, "host all,replication %s %s scram-sha-256\n", postgres.Role, netip.PrefixFrom(a.WithZone(""), a.BitLen()))
			}
		}
	}
	fmt.Fprintf(&b, "host all,replication %s all reject\n", postgres.Role)
	b.WriteString(shared)
	for _, network := range allow {
		fmt.Fprintf(&b, "host all all %s scram-sha-256\n", network)
	}
	return b.String()
}

var clientRule = regexp.MustCompile(`(?m)^host all all (\S+) scram-sha-256\r?$`)

// allowedNetworks returns the networks that accessRules has admitted in the block of a pg_hba.conf.
func allowedNetworks(text string) (networks []string) {
	for _, rule := range clientRule.FindAllStringSubmatch(pgconf.BlockOf(text), -1) {
		if network, err := netip.ParsePrefix(rule[1]); err == nil {
			networks = append(networks, network.String())
		}
	}
	return networks
}

// configure brings the files up to date, and has a running server reload them if they changed. The
// files that administrators edit are read only if thorough is set, or if something has changed.
func (s *supervisor) configure(thorough bool) error {
	if s.review.Load() == nil {
		s.reviewForStart()
	}
	r := s.review.Load()
	s.parameters = r.accepted.From(pgconf.FromParameters)
	if err := s.renewCertificate(r.accepted); err != nil {
		return err
	}
	if err := s.writeConfiguration(r, thorough); err != nil {
		return err
	}
	s.applied = r
	s.keepProven(r.accepted, thorough)
	s.reportSettings(r)
	return nil
}

// serverSettings returns the settings of the file from which the server starts.
func (s *supervisor) serverSettings(r *review) []postgres.Setting {
	tls := s.config.tls.settings(s.dir, r.accepted, filepath.Join(s.run.Sockets(), certificateFile))
	return slices.Concat(r.fileSettings(s.dir), pgconf.Defaults, s.parameters, tls, s.archiveSettings(), s.slotSettings(), s.fixedSettings(),
		[]postgres.Setting{
			{Name: "hot_standby", Value: strconv.FormatBool(s.server == nil || !s.server.blind)},
			{Name: "primary_conninfo", Value: s.replication.upstream},
			{Name: "primary_slot_name", Value: s.replication.slot},
			{Name: "synchronous_standby_names", Value: standbyNames(s.replication.told, s.config.strict)},
		})
}

// accessBlocks returns clusd's lines of pg_hba.conf and of pg_ident.conf. A change of Allow waits
// for the review of the rules that came with it.
func (s *supervisor) accessBlocks(r *review) (access, accounts string) {
	shared := sharedRules(s.config.tls.required(), r.accepted[pgconf.RulesKey])
	if s.leader.consumers.closed() && s.decoded.Replacement != nil {
		shared = closedRules + shared
	}
	access = accessRules(s.view.Peers, shared, r.config.allow)
	admit := func(role string) string {
		return fmt.Sprintf("clusd root %[1]s\nclusd %[2]s %[1]s\n", role, quoteName(s.dir.Owner().Name))
	}
	accounts = admit(postgres.Role) // pgBackRest runs as the owner
	superusers := []string{s.rescuer}
	if checker := s.errands.checker.Load(); checker != nil {
		superusers = append(superusers, *checker)
	}
	for _, name := range superusers {
		if name != "" && !strings.ContainsAny(name, "\r\n") {
			access = "local all " + quoteName(name) + " peer map=clusd\n" + access
			accounts += admit(quoteName(name))
		}
	}
	return access, accounts
}

// writeConfiguration leaves the data disk alone if only the replication has changed.
func (s *supervisor) writeConfiguration(r *review, thorough bool) error {
	settings, shared := pgconf.Text(s.serverSettings(r)), pgconf.Text(slices.Concat(pgconf.Defaults, portable(s.parameters), safeWrites))
	access, accounts := s.accessBlocks(r)
	stored := shared + access
	// A corrected pg_hba.conf and a renewed certificate need a reload too.
	written := settings + stored + s.config.replicationPassword + s.certificate.withKey + r.ruleFault + r.tlsFiles
	thorough = thorough || s.written == "" || r != s.applied && r.needsEdit(access)
	if written == s.written && !thorough {
		s.server.sendReload(s.dir)
		return nil
	}
	s.written = ""
	s.waitFlag.note(s.server, standbyNames(s.replication.told, s.config.strict))
	run := pgdata.NewDirectory(s.run.Sockets(), s.dir.Owner())
	err := errors.Join(run.Write(certificateFile, s.certificate.withKey), run.Write(pgconf.OwnFile, settings),
		s.run.WritePassword(s.dir.Owner(), s.config.replicationPassword))
	if thorough || stored != s.stored {
		err = errors.Join(err, s.dir.Write(pgconf.OwnFile, shared),
			s.dir.Edit(pgconf.AlteredFile, func(text string) string { return r.withoutRefused(pgconf.Without(notAlterable)(text), s.server != nil) }),
			s.dir.Edit(pgconf.AccessFile, pgconf.WithBlock(access)), s.dir.Edit("pg_ident.conf", pgconf.WithBlock(accounts)))
		if r.fileFault == "" {
			err = errors.Join(err, s.dir.Edit(pgconf.MainFile, pgconf.WithInclude))
		}
	}
	if s.server.reload(s.dir); err == nil {
		s.written, s.stored = written, stored
	}
	return err
}

// quoteName quotes a name for SQL, pg_hba.conf or pg_ident.conf.
func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }
