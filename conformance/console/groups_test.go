//go:build system || long

package console

import (
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// TestGroups configures several groups and acts on them. Each case builds on the earlier ones.
func TestGroups(t *testing.T) {
	c, b := start(t)
	s := &session{c: c, b: b}
	b.do(t, "logIn", admin, nodes.Password)
	_ = t.Run("forms", s.fillForms) && t.Run("selection", s.actOnSeveral) && t.Run("relations", s.relateGroups)
}

func (s *session) fillForms(t *testing.T) {
	address := nodes.Free(0, 101).Addr().String()
	s.b.do(t, "createRoleClumsily", "Web", `/bin/sh -c "echo starting; echo listening; exec sleep 100000"`, address)
	s.c.WaitProperty(t, "Web address", "SubnetMask", func(v string) bool { return v == "255.255.255.0" })
	s.b.do(t, "searchFor", address, "Web address")
	s.b.do(t, "editAgainstOthers", "Web")
	s.b.do(t, "seeProperty", "FailoverPeriod", "9")
	s.b.do(t, "seeProperty", "CleanStopTime", "500")
	s.b.do(t, "seeSections", "Web service")
	s.b.do(t, "sendDirectly", "POST", "resources", `{"name":"Indexer","group":"Web","type":"Generic Application"}`)
	s.b.do(t, "dependOnBoth", "Indexer", "Web address", "Web service")
	s.b.do(t, "seeDisks")
	s.b.do(t, "seeForecastOfReboot", "Web")
}

func (s *session) actOnSeveral(t *testing.T) {
	// The forecast would know of a missing program. Only a start finds that this one cannot run.
	program := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(program, []byte("\x7fELF"), 0o755); err != nil {
		t.Fatal(err)
	}
	broken := application("Broken service", program)
	broken.Properties = append(broken.Properties, "RestartAction=0")
	s.c.Group(t, "Broken", broken)
	for _, name := range []string{"Mail", "Ledger"} {
		s.c.Group(t, name, application(name+" service", "/bin/sleep 100000"))
	}
	s.b.do(t, "startSeveral", "Mail", "Ledger", "Broken")
	s.b.do(t, "countGroupsOnce")

	s.b.do(t, "sendDirectly", "PATCH", "groups/Ledger/properties", `{"common":{"LockedFromMoving":1}}`)
	from, locked := s.c.WaitOnline(t, "Web", nil), s.c.WaitOnline(t, "Ledger", nil)
	to := s.c.Next(from)
	if to == locked {
		to = s.c.Next(to)
	}
	s.b.do(t, "moveSeveral", to.Name, "Ledger", "Web", "Mail")
	s.c.WaitOnline(t, "Web", to)
	s.c.WaitOnline(t, "Mail", to)
	s.c.WaitOnline(t, "Ledger", locked)
	s.b.do(t, "seeMergedOutput", "Web service", "listening", from.Name, to.Name)
}

func (s *session) relateGroups(t *testing.T) {
	s.b.do(t, "startAfter", "Web", "Ledger")
	s.b.do(t, "keepApart", hostile, "Mail", "Web")
	if owner := s.c.WaitOnline(t, "Web", nil); owner == s.c.WaitOnline(t, "Mail", nil) {
		t.Errorf("both groups of the rule are on %s", owner)
	}
	s.b.do(t, "stopSeveral", "Web", "Ledger", "Mail")
	s.c.WaitGroup(t, "Ledger", "Offline")
	s.c.WaitGroup(t, "Mail", "Offline")
	s.b.do(t, "fitPhone", "resources", "resources/Web service", "rules", "groups/Web")
	s.b.do(t, "createContainer", "Web café")
	s.b.do(t, "seeContainerName", "Web café service", "Web-cafue9")

	s.b.do(t, "logOut")
	s.b.do(t, "logIn", reader, nodes.Password)
	s.b.do(t, "offerNoChanges", "groups", "groups/Web", "resources", "disks", "rules", "alerts")
	s.b.do(t, "logOut")
	s.b.do(t, "logIn", admin, nodes.Password)
	s.b.do(t, "deleteRule", hostile)
}
