package main

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// The unit runs commands that exist, and prevents a restart only for permanent errors.
func TestUnitFile(t *testing.T) {
	unit := map[string]string{}
	for line := range strings.Lines(testnode.ReadFile(t, "clusd.service")) {
		line = strings.TrimSpace(line)
		key, value, ok := strings.Cut(line, "=")
		switch {
		case line == "" || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "["):
		case !ok || key == "" || value == "":
			t.Errorf("line %q", line)
		case key == "CapabilityBoundingSet" || key == "After" || key == "Wants":
			unit[key] += value + " "
		default:
			unit[key] = value
		}
	}
	args := strings.Fields(unit["ExecStart"])
	cmd, rest, err := rootCommand().Find(args[1:])
	if err != nil || cmd.Name() != "run" || cmd.ParseFlags(rest) != nil || filepath.Base(args[0]) != "clusd" {
		t.Errorf("ExecStart=%s: %v", unit["ExecStart"], err)
	}
	if cmd.Flag("config").DefValue != args[len(args)-1] {
		t.Errorf("ExecStart=%s is not with the default configuration", unit["ExecStart"])
	}
	sweep := strings.Fields(strings.TrimPrefix(unit["ExecStopPost"], "-"))
	if cmd, rest, err = rootCommand().Find(sweep[1:]); err != nil || cmd.Name() != "sweep" || cmd.ParseFlags(rest) != nil || sweep[0] != args[0] {
		t.Errorf("ExecStopPost=%s: %v", unit["ExecStopPost"], err)
	}
	if c, err := config.Parse("x.yaml", []byte(testnode.MinimalConfig)); err != nil || unit["RequiresMountsFor"] != c.Dir {
		t.Errorf("RequiresMountsFor=%s, but the database is not there: %v", unit["RequiresMountsFor"], err)
	}
	// The limits must leave room for the applications.
	if unit["TasksMax"] != "infinity" || !strings.HasSuffix(unit["LimitNOFILE"], ":524288") {
		t.Errorf("TasksMax=%s LimitNOFILE=%s", unit["TasksMax"], unit["LimitNOFILE"])
	}
	for _, code := range strings.Fields(unit["RestartPreventExitStatus"]) {
		switch n, err := strconv.Atoi(code); {
		case err != nil:
			t.Error(err)
		case n != exit.Config && n != exit.Database && n != exit.Access: // not exit.Usage, which is also the code of a Go panic
			t.Errorf("exit code %d may come from something that passes", n)
		}
	}
	if unit["Type"] != "notify" || unit["KillMode"] != "process" || unit["Delegate"] != "yes" || unit["StartLimitIntervalSec"] != "0" {
		t.Errorf("%v", unit)
	}
	// At shutdown these units must outlast the resources that depend on them.
	for _, u := range []string{
		"nfs-server.service", "open-iscsi.service", "iscsi.service", "iscsi-shutdown.service", "multipathd.service", "blk-availability.service",
		"libvirtd.service", "virtqemud.service", "libvirt-guests.service", "virt-guest-shutdown.target", "resource-agents-deps.target",
	} {
		if !slices.Contains(strings.Fields(unit["After"]), u) {
			t.Errorf("%s may stop before clusd", u)
		}
	}
	if !slices.Contains(strings.Fields(unit["Wants"]), "virt-guest-shutdown.target") {
		t.Error("guests of libvirt wait for a target that is not there")
	}
	if !slices.Contains(strings.Fields(unit["Wants"]), "resource-agents-deps.target") {
		t.Error("nothing starts the units that OCF agents need")
	}
	// Without a bounding set the service has all capabilities. It must not have those of the first
	// list, and needs those of the second.
	for _, c := range []string{"CAP_SYS_TIME", "CAP_BPF", "CAP_PERFMON", "CAP_SYSLOG", "CAP_MAC_OVERRIDE", "CAP_LINUX_IMMUTABLE", "~"} {
		if set := unit["CapabilityBoundingSet"]; set == "" || strings.Contains(set, c) {
			t.Errorf("capabilities %q, and %s is among them", set, c)
		}
	}
	for _, c := range []string{
		"CAP_NET_BIND_SERVICE", "CAP_NET_ADMIN", "CAP_SYS_ADMIN", "CAP_KILL", "CAP_SETUID", "CAP_IPC_LOCK",
		"CAP_SYS_MODULE", "CAP_MAC_ADMIN", // to load modules and AppArmor profiles on first use
	} {
		if !slices.Contains(strings.Fields(unit["CapabilityBoundingSet"]), c) {
			t.Errorf("%s is missing", c)
		}
	}
	// CAP_SYS_ADMIN and CAP_SYS_BOOT are enough for these, and no resource needs them.
	for _, call := range []string{"kexec_load", "kexec_file_load", "syslog", "perf_event_open", "@swap"} {
		if filter := unit["SystemCallFilter"]; !strings.HasPrefix(filter, "~") || !slices.Contains(strings.Fields(filter[1:]), call) {
			t.Errorf("SystemCallFilter=%s allows %s", filter, call)
		}
	}
	document := testnode.ReadFile(t, "../../docs/explanations/security.md")
	for _, c := range strings.Fields(unit["CapabilityBoundingSet"]) {
		if !strings.Contains(document, "\n| `"+c+"` | ") {
			t.Errorf("docs/explanations/security.md does not say what %s is for", c)
		}
	}
	if said, set := strings.Count(document, "\n| `CAP_"), len(strings.Fields(unit["CapabilityBoundingSet"])); said != set {
		t.Errorf("docs/explanations/security.md has %d capabilities, the unit %d", said, set)
	}
}

// A service that is stopped during a reload does not execute the new binary.
func TestStoppedDuringReload(t *testing.T) {
	next := &nextProgram{}
	if err := next.execute("/nowhere", true); err != nil {
		t.Error(err)
	}
	if err := next.execute("/nowhere", false); err == nil {
		t.Error("a program that is not there was started")
	}
}
