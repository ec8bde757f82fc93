package postgresql

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

// This file writes what clusd owns in PostgreSQL's configuration: one included file, and one block
// each of pg_hba.conf and pg_ident.conf.

const (
	settingsFile = "clusd.conf"
	includeLine  = "include '" + settingsFile + "' # written by clusd; keep it last\n"
	blockBegin   = "# BEGIN clusd: the cluster rewrites this block\n"
	blockEnd     = "# END clusd\n"
	// systemSockets is where the programs of the distributions look for a server's socket.
	systemSockets = "/run/postgresql"
)

// defaults are settings that the property Parameters may change.
var defaults = []postgres.Setting{
	{Name: "synchronous_commit", Value: "on"},
	{Name: "max_wal_senders", Value: "70"},
	{Name: "max_replication_slots", Value: "70"},
	{Name: "max_slot_wal_keep_size", Value: "10GB"},
	{Name: "wal_keep_size", Value: "256MB"}, // a new primary has no slots yet, and a rewind reads old WAL
	{Name: "wal_sender_timeout", Value: "10s"},
	{Name: "wal_receiver_timeout", Value: "10s"},
	{Name: "wal_retrieve_retry_interval", Value: "500ms"},
}

// safeWrites also apply when pg_rewind recovers a directory.
var safeWrites = []postgres.Setting{{Name: "fsync", Value: "on"}, {Name: "full_page_writes", Value: "on"}, {Name: "wal_log_hints", Value: "on"}}

// portable returns the settings that suit a copy of the directory outside the cluster.
func portable(settings []postgres.Setting) []postgres.Setting {
	return slices.DeleteFunc(slices.Clone(settings), func(s postgres.Setting) bool {
		return strings.HasPrefix(s.Name, "archive_") || strings.HasPrefix(s.Name, "ssl") || slices.Contains(postgres.ArchiveReaders, s.Name)
	})
}

// configuration is the state of the files of settings.
type configuration struct {
	written           string             // the configuration that is in the files
	stored            string             // the part of it that is in the data directory
	rescuer           string             // a superuser as which root may log on, while postgres.Role is being repaired
	authority, judged string             // for the report
	offered           []postgres.Setting // the parameters that were checked last
	parameters        []postgres.Setting // those that PostgreSQL accepts
	refused           string             // why it refuses another
}

// replication is the part of the configuration that follows the record.
type replication struct {
	upstream string // a connection string, or ""
	slot     string
	told     []postgres.Member
}

// standbyNames returns the value of synchronous_standby_names.
func standbyNames(told []postgres.Member, strict bool) string {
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
	sockets := s.run.sockets()
	if _, err := os.Stat(systemSockets); err == nil {
		sockets += "," + systemSockets
	}
	settings := []postgres.Setting{
		{Name: "data_directory", Value: s.dir.path},
		{Name: "hba_file", Value: filepath.Join(s.dir.path, "pg_hba.conf")},
		{Name: "ident_file", Value: filepath.Join(s.dir.path, "pg_ident.conf")},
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

func arguments(settings []postgres.Setting) (args []string) {
	for _, s := range settings {
		args = append(args, "-c", s.Name+"="+s.Value)
	}
	return args
}

func settingsText(settings []postgres.Setting) string {
	var b strings.Builder
	b.WriteString("# clusd rewrites this file. Set the property Parameters of the clone instead.\n")
	quote := strings.NewReplacer(`\`, `\\`, `'`, `''`)
	for _, s := range settings {
		fmt.Fprintf(&b, "%s = '%s'\n", s.Name, quote.Replace(s.Value))
	}
	return b.String()
}

// withInclude makes the included file the last word of postgresql.conf.
func withInclude(text string) string {
	text = strings.ReplaceAll(strings.ReplaceAll(text, strings.TrimSuffix(includeLine, "\n")+"\r\n", ""), includeLine, "")
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + includeLine
}

var oldBlock = regexp.MustCompile(`(?ms)^# BEGIN clusd:.*?^# END clusd\r?(\n|\z)`)

// withBlock puts lines at the top of a file, in place of an earlier block.
func withBlock(lines string) func(string) string {
	return func(text string) string { return blockBegin + lines + blockEnd + oldBlock.ReplaceAllString(text, "") }
}

var assignment = regexp.MustCompile(`^\s*([A-Za-z_]+)[\s=]`)

// without turns the lines that set some settings into comments.
func without(unwanted func(name string) bool) func(string) string {
	return func(text string) string {
		var b strings.Builder
		for line := range strings.Lines(text) {
			if name := assignment.FindStringSubmatch(line); name != nil && unwanted(strings.ToLower(name[1])) {
				b.WriteString("# clusd sets this: ")
			}
			b.WriteString(line)
		}
		return b.String()
	}
}

// accessRules lets root and the nodes log on as postgres.Role, and clients from the allowed
// networks as anybody else.
func accessRules(peers []types.PeerView, allow []netip.Prefix) string {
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
	for _, network := range allow {
		fmt.Fprintf(&b, "host all all %s scram-sha-256\n", network)
	}
	return b.String()
}

var clientRule = regexp.MustCompile(`(?m)^host all all (\S+) scram-sha-256\r?$`)

// allowedNetworks returns the networks that accessRules has admitted in the block of a pg_hba.conf.
func allowedNetworks(text string) (networks []string) {
	for _, rule := range clientRule.FindAllStringSubmatch(oldBlock.FindString(text), -1) {
		if network, err := netip.ParsePrefix(rule[1]); err == nil {
			networks = append(networks, network.String())
		}
	}
	return networks
}

// configure brings the files up to date, and has a running server reload them if they changed. The
// files that administrators edit are read only if thorough is set, or if something has changed.
func (s *supervisor) configure(thorough bool) error {
	s.acceptParameters()
	include := []postgres.Setting{{Name: "include", Value: filepath.Join(s.dir.path, "postgresql.conf")}}
	settings := settingsText(slices.Concat(include, defaults, s.parameters, s.archiveSettings(), s.slotSettings(), s.fixedSettings(), []postgres.Setting{
		{Name: "hot_standby", Value: strconv.FormatBool(s.server == nil || !s.server.blind)},
		{Name: "primary_conninfo", Value: s.replication.upstream},
		{Name: "primary_slot_name", Value: s.replication.slot},
		{Name: "synchronous_standby_names", Value: standbyNames(s.replication.told, s.config.strict)},
	}))
	access, accounts := accessRules(s.view.Peers, s.config.allow), "clusd root "+postgres.Role+"\n"
	if s.rescuer != "" && !strings.ContainsAny(s.rescuer, "\r\n") {
		access = "local all " + quoteName(s.rescuer) + " peer map=clusd\n" + access
		accounts += fmt.Sprintf("clusd root %[1]s\nclusd %[2]s %[1]s\n", quoteName(s.rescuer), quoteName(s.dir.owner.name))
	}
	shared := settingsText(slices.Concat(defaults, portable(s.parameters), safeWrites))
	stored := shared + access
	written := settings + stored + s.config.replicationPassword
	if thorough = thorough || s.written == ""; written == s.written && !thorough {
		return nil
	}
	s.written = ""
	errs := []error{
		directory{s.run.sockets(), s.dir.owner}.write(settingsFile, settings), s.run.writePassword(s.dir.owner, s.config.replicationPassword),
	}
	if thorough || stored != s.stored {
		errs = append(errs, s.dir.write(settingsFile, shared), s.dir.edit("postgresql.conf", withInclude),
			s.dir.edit("postgresql.auto.conf", without(func(name string) bool { return postgres.Reserved(name) || name == "synchronous_commit" })),
			s.dir.edit("pg_hba.conf", withBlock(access)), s.dir.edit("pg_ident.conf", withBlock(accounts)))
	}
	s.server.reload()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	s.written, s.stored = written, stored
	return nil
}

// quoteName quotes a name for SQL, pg_hba.conf or pg_ident.conf.
func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// acceptParameters leaves out the parameters that PostgreSQL refuses. One of them would keep all
// servers from starting, and from reloading the settings of replication.
func (s *supervisor) acceptParameters() {
	if slices.Equal(s.offered, s.config.parameters) {
		return
	}
	try := func(settings ...postgres.Setting) error {
		args := append([]string{"-C", "port", "-D", s.dir.path, "--config-file=" + os.DevNull}, arguments(settings)...)
		_, err := s.dir.owner.query(s.programs.path("postgres"), args...)
		return err
	}
	s.offered, s.parameters, s.refused = s.config.parameters, s.config.parameters, ""
	if try(s.offered...) == nil || try() != nil { // then the parameters are not at fault
		return
	}
	s.parameters = nil
	for _, p := range s.offered {
		if err := try(p); err != nil {
			s.refused = fmt.Sprintf("the parameter %s is ignored (%v)", p.Name, err)
		} else {
			s.parameters = append(s.parameters, p)
		}
	}
}

func (s *supervisor) runTrials(context.Context) {}

func (s *supervisor) runApplication(context.Context) {}

func (s *supervisor) sslMode() string { return "prefer" }
