package main

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// clusterExe runs a command line of cluster.exe against a mock node, and returns the output and the
// Win32 code.
func clusterExe(t *testing.T, s *server, line string) (out, level string) {
	t.Helper()
	login(t, s.start(t))
	file := filepath.Join(t.TempDir(), "level")
	t.Setenv("CLUSCTL_ERRORLEVEL_FILE", file)
	var b strings.Builder
	code := runCompat(t.Context(), strings.Fields(line), &b, &b)
	text, err := os.ReadFile(file)
	level = strings.TrimSpace(string(text))
	if err != nil || (code == 0) != (level == "0") {
		t.Fatalf("cluster %s: exit code %d, Win32 code %q, %v", line, code, level, err)
	}
	return b.String(), level
}

var (
	readingMethod = regexp.MustCompile(`^Api(Open|Close|Get|Create\w*Enum)`)
	controlCode   = regexp.MustCompile(`^Api\w+Control .*Code:(\d+) `)
)

// writes returns the calls to s that may change a cluster.
func (s *server) writes() (calls []string) {
	const modify = 1 << 22 // the bit of a control code, [MS-CMRP] 3.1.4.3
	for call := range strings.Lines(s.calls()) {
		reads := readingMethod.MatchString(call)
		if m := controlCode.FindStringSubmatch(call); m != nil {
			code, err := strconv.Atoi(m[1])
			reads = err == nil && code&modify == 0
		}
		if !reads {
			calls = append(calls, call)
		}
	}
	return calls
}

// Every option that the usage text lists is run without a value. Only those that are known to be
// commands may change the cluster, and they must.
func TestCompatQueriesChangeNothing(t *testing.T) {
	option := regexp.MustCompile(`(?m)^  /([\w\[\]]+?)(?:\[?:| |$)`)
	for target, commands := range map[string][]string{
		".": nil, "log": nil, "network X": nil, "netinterface X": nil,
		"node X":     {"pause", "resume", "evict"},
		"group X":    {"create", "delete", "moveto", "online", "offline"},
		"restype X":  {"create", "delete"},
		"resource X": {"delete", "fail", "online", "offline"},
	} {
		usage, _ := clusterExe(t, &server{}, target+" /?")
		options := option.FindAllStringSubmatch(usage, -1)
		if len(options) != strings.Count(usage, "\n  /") || len(options) == 0 {
			t.Fatalf("%d options in\n%s", len(options), usage)
		}
		for _, m := range append(options, []string{"", ""}) { // and the default option
			name := strings.NewReplacer("[", "", "]", "").Replace(m[1])
			line := strings.TrimSuffix(target+" /"+name, " /")
			if strings.Contains(usage, "/"+m[1]+" [/wait") || strings.Contains(usage, "/"+m[1]+"[:NODE] [/wait") {
				line += " /wait:0"
			}
			s := &server{}
			out, level := clusterExe(t, s, line)
			if writes := s.writes(); (len(writes) > 0) != slices.Contains(commands, name) {
				t.Errorf("cluster %s: changing calls %q\n%s", line, writes, out)
			}
			if reached := s.calls() != ""; reached == (level == "87") {
				t.Errorf("cluster %s: Win32 code %s after the calls\n%s\n%s", line, level, s.calls(), out)
			}
		}
	}
}

func TestCompatOutcomes(t *testing.T) {
	const groupOnline, groupOffline, groupFailed, groupPartial = 0, 1, 2, 3
	const online, offline, failed, starting = 2, 3, 4, 0x81
	const ioPending = 997
	group := func(state uint32, node string) any { return wire.GetGroupStateOut{State: state, NodeName: node} }
	resource := func(state uint32) wire.GetResourceStateOut { return wire.GetResourceStateOut{State: state} }
	for _, c := range []struct {
		line, level string
		answers     []any
	}{
		{"res R /on", "0", []any{resource(online)}},
		{"res R /on", "5038", []any{resource(failed)}},
		{"res R /on", "5004", []any{resource(offline)}},
		{"res R /on /wait:0", "997", []any{resource(starting)}},
		{"res R /on /wait", "0", []any{wire.OnlineResourceOut{Status: ioPending}, after(1, resource(failed), resource(online))}},
		{"res R /on /wait", "5038", []any{wire.OnlineResourceOut{Status: ioPending}, after(1, resource(online), resource(failed))}},
		{"res R /off", "0", []any{resource(failed)}},
		{"res R /off", "5038", []any{wire.OfflineResourceOut{Status: ioPending}, resource(failed)}},
		{"group G /on", "5038", []any{group(groupFailed, "A")}},
		{"group G /on", "5014", []any{group(groupPartial, "A")}},
		{"group G /on /wait:0", "5014", []any{wire.OnlineGroupOut{Status: ioPending}, group(groupOffline, "A")}},
		{"group G /on:b", "0", []any{after(1, wire.GetGroupStateOut{State: groupFailed}, wire.GetGroupStateOut{NodeName: "B"})}},
		{"group G /move:b", "0", []any{group(groupOffline, "B")}},
		{"group G /move:2", "0", []any{group(groupOnline, "B"), wire.GetNodeIDOut{ID: "2"}}},
		{"group G /move:B", "5016", []any{group(groupOnline, "A")}},
		{"group G /move", "5016", []any{group(groupOnline, "A")}},
		{"group G /move:B", "5038", []any{group(groupFailed, "B")}},
	} {
		if out, level := clusterExe(t, &server{answers: c.answers}, c.line); level != c.level || (out == "") != (level == "0") {
			t.Errorf("cluster %s: code %s, want %s\n%s", c.line, level, c.level, out)
		}
	}
}

// After a lost connection the command line continues with the option that was running.
func TestCompatReconnectRepeatsNoOption(t *testing.T) {
	s := &server{}
	cut := after(1, true, false)
	s.answers = []any{func() wire.AddResourceDependencyOut {
		if cut() {
			s.cut()
		}
		return wire.AddResourceDependencyOut{}
	}}
	out, level := clusterExe(t, s, "res R /fail /rename:S /adddep:D /fail")
	if level != "0" || s.count("ApiFailResource") != 2 || s.count("ApiSetResourceName") != 1 || s.count("ApiAddResourceDependency") != 2 {
		t.Errorf("code %s: %s\n%s", level, out, s.calls())
	}
}

// The security format changes the cluster's own permissions with the cluster's access masks.
func TestCompatClusterPermissions(t *testing.T) {
	const commonFormats, setCommon = 0x07000065, 0x0740005e
	format := proplist.Value{Syntax: proplist.SyntaxWord, Data: binary.LittleEndian.AppendUint16(nil, uint16(proplist.SyntaxBinary&0xffff))}
	formats := proplist.Append(nil, []proplist.Property{{Name: "Security Descriptor", Values: []proplist.Value{format}}})
	sent := make(chan []byte, 1)
	s := &server{answers: []any{func(in wire.ClusterControlIn) (out wire.ClusterControlOut) {
		switch in.ControlCode {
		case commonFormats:
			out = wire.ClusterControlOut{OutBuffer: formats, OutBufferSize: in.OutBufferSize, BytesReturned: uint32(len(formats))}
		case setCommon:
			sent <- slices.Clone(in.InBuffer)
		}
		return out
	}}}
	if out, level := clusterExe(t, s, "/prop security=Everyone,grant,R:security"); level != "0" {
		t.Fatal(out)
	}
	const readByEveryone = "\x01\x00\x00\x00" + "\x01\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00"
	list, err := proplist.Parse(<-sent)
	if err != nil || list[0].Name != "Security Descriptor" || !strings.Contains(string(list[0].Values[0].Data), readByEveryone) {
		t.Errorf("sent %+v, %v", list, err)
	}
}
