package opnums

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Each change and each denial logs one line with the user, address, method and object. Reads log
// nothing.
func TestAudit(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	var log bytes.Buffer
	service := s.iface.Handler.(*service)
	service.auditLog = zerolog.New(&log)
	adm, guest := s.client(administrator()), s.client(nobody())
	wantLine := func(want map[string]any) {
		t.Helper()
		var got map[string]any
		text := log.String()
		if log.Reset(); strings.Count(text, "\n") != 1 || json.Unmarshal([]byte(text), &got) != nil {
			t.Fatalf("not one line: %q", text)
		}
		if list, ok := got["names"].([]any); ok && len(list) == 1 {
			got["names"] = list[0]
		}
		for k, v := range want {
			if got[k] != v {
				t.Errorf("%s is %v, want %v, in %s", k, got[k], v, text)
			}
		}
	}
	must[wire.GetClusterNameOut](t, adm, 3, wire.GetClusterNameIn{})
	if log.Len() > 0 {
		t.Errorf("a read is logged: %s", log.String())
	}
	group := must[wire.CreateGroupOut](t, adm, 42, wire.CreateGroupIn{GroupName: "Shop"}).Group
	wantLine(map[string]any{"level": "info", "outcome": "done", "method": "CreateGroup", "user": `DEMO\admin`, "sid": "S-1-5-21-1-2-3-1000", "remote": "127.0.0.1:4000"})
	must[wire.CreateGroupOut](t, adm, 42, wire.CreateGroupIn{GroupName: "shop"})
	wantLine(map[string]any{"outcome": "failed", "code": float64(win32.ErrObjectAlreadyExists)})
	obj, ok := adm.assoc.Handle(ndr.Handle(group), adm.iface)
	if !ok {
		t.Fatal("no handle")
	}
	id := obj.(interface{ self() *object }).self().ID
	must[wire.DeleteGroupOut](t, adm, 43, wire.DeleteGroupIn{Group: group})
	wantLine(map[string]any{"level": "warn", "outcome": "changed", "method": "DeleteGroup", "group": id, "names": "Shop"})
	must[wire.CreateGroupOut](t, guest, 42, wire.CreateGroupIn{GroupName: "x"})
	wantLine(map[string]any{"level": "warn", "outcome": "denied", "method": "CreateGroup", "user": "guest"})
	must[wire.GetClusterNameOut](t, guest, 3, wire.GetClusterNameIn{})
	wantLine(map[string]any{"outcome": "denied", "method": "GetClusterName"})
	open := must[wire.OpenClusterOut](t, adm, 0, wire.OpenClusterIn{})
	for code, lines := range map[uint32]int{admin.ControlModifies: 1, 0: 0} {
		must[wire.ClusterControlOut](t, adm, 106, wire.ClusterControlIn{Cluster: open.Cluster, ControlCode: 0x07000000 | code, OutBufferSize: 16})
		if n := strings.Count(log.String(), `"method":"ClusterControl"`); n != lines {
			t.Errorf("control code with %#x: %d lines, want %d", code, n, lines)
		}
		log.Reset()
	}
}
