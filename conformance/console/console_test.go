//go:build system || long

//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package console

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"clusd/clusdb/archive" //nolint:depguard // a format that clients read too
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

// hostile is a name that would run a script if the console treated it as markup.
const hostile = `<img src=x onerror=alert(1)> & "a'/b?#%2F`

// TestConsole follows an administrator through one session. Each case builds on the earlier ones.
func TestConsole(t *testing.T) {
	c, b := start(t)
	s := &session{c: c, b: b}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"log in", s.logIn},
		{"create a role", s.createRole},
		{"edit properties", s.editProperties},
		{"hostile name", s.hostileName},
		{"failed resource", s.failedResource},
		{"keyboard, themes and phone", s.access},
		{"maintenance, backup and validation", s.care},
		{"read-only user", s.readOnly},
		{"move", s.move},
		{"lose the node", s.loseNode},
		{"drain and resume", s.drain},
		{"clone", s.clone},
		{"lose quorum", s.loseQuorum},
		{"timing", s.timing},
		{"create a database", s.database},
		{"users of a file server", s.fileServer},
		{"delete and log out", s.finish},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

type session struct {
	c *nodes.Cluster
	b *browser
}

func (s *session) logIn(t *testing.T) {
	s.b.do(t, "refuseLogin", admin, "wrong")
	s.b.do(t, "logIn", admin, nodes.Password)
	s.b.do(t, "see", "", "All is well", "survives the loss of any one node", "The cluster has no applications")
	s.b.do(t, "see", "overview", "All is well", "3 of 3")
	s.b.do(t, "see", "")
}

func (s *session) createRole(t *testing.T) {
	address := nodes.Free(0, 101)
	s.b.do(t, "createRole", "Shop", `/bin/sh -c "echo listening; exec sleep 100000"`, address.String())
	owner := s.c.WaitOnline(t, "Shop", nil)
	if has, err := owner.Host.Has(address.Addr()); !has {
		t.Errorf("%s does not have the role's address: %v", owner, err)
	}
	s.b.do(t, "seeOutput", "Shop service", "listening")
	s.b.do(t, "cannotDelete", "Shop service")
	s.b.do(t, "seeApplication", "Shop", "Service", address.Addr().String(), owner.Name, "Healthy", "Yes", "100%")
}

func (s *session) editProperties(t *testing.T) {
	s.b.do(t, "setProperty", "resources/Shop service/properties", "RestartThreshold", "7")
	s.c.WaitProperty(t, "Shop service", "RestartThreshold", func(v string) bool { return v == "7" })
	if err := s.c.Set("Shop service", "RestartThreshold=5"); err != nil {
		t.Fatal(err)
	}
	s.b.do(t, "seeProperty", "RestartThreshold", "5")
}

func (s *session) hostileName(t *testing.T) {
	r := application(hostile, `/bin/sh -c "echo '<script>alert(2)</script>'; exec sleep 100000"`)
	r.Properties = append(r.Properties, "Description=<b>bold</b>")
	s.c.Group(t, hostile, r)
	s.c.OnlineGroup(t, hostile)
	s.b.do(t, "seeAsText", hostile, "<b>bold</b>", "<script>alert(2)</script>")
}

// failedResource follows the first page's advice for a program that needs a file.
func (s *session) failedResource(t *testing.T) {
	file := filepath.Join(t.TempDir(), "settings")
	r := application("Reports", `/bin/sh -c "cat `+file+` && exec sleep 100000"`)
	r.Properties = append(r.Properties, "RestartAction=0")
	s.c.Group(t, "Reporting", r)
	s.c.Online(t, "Reports")
	s.c.WaitGroup(t, "Reporting", "Failed")
	s.b.do(t, "see", "", "attention", "No such file or directory")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	s.b.do(t, "followAdvice", "Bring online")
	s.c.WaitOnline(t, "Reporting", nil)
}

func (s *session) access(t *testing.T) {
	s.b.do(t, "takeOfflineByKeyboard", "Reporting")
	s.c.WaitGroup(t, "Reporting", "Offline")
	s.b.do(t, "switchTheme")
	s.b.do(t, "fitPhone", "", "applications/Shop", "overview", "groups", "groups/Shop", "resources/Shop service/properties", "clones",
		"nodes", "networks", "quorum", "timeline", "cluster")
}

func (s *session) care(t *testing.T) {
	s.b.do(t, "maintain", "Shop")
	file := filepath.Join(t.TempDir(), "backup")
	s.b.do(t, "backUp", file)
	if _, err := archive.ReadFile(file); err != nil {
		t.Error(err)
	}
	s.b.do(t, "validate")
}

func (s *session) readOnly(t *testing.T) {
	s.b.do(t, "logOut")
	s.b.do(t, "logIn", reader, nodes.Password)
	s.b.do(t, "offerNoChanges", "", "applications/Shop", "applications/Shop/parts", "overview",
		"groups", "groups/Shop", "groups/Shop/timeline", "groups/Shop/properties",
		"resources/Shop service", "nodes", "nodes/NODE1", "networks", "quorum", "timeline",
		"clones", "validation", "cluster")
	s.b.do(t, "simulateFailure", s.c.WaitOnline(t, "Shop", nil).Name, "Shop")
	s.b.do(t, "logOut")
	s.b.do(t, "logIn", admin, nodes.Password)
}

// move ends with the role and the cluster's address on one node. Moving the address cuts the
// browser's connection.
func (s *session) move(t *testing.T) {
	busy := []*nodes.Node{s.c.WaitOnline(t, "Shop", nil), s.c.WaitOnline(t, coreGroup, nil)}
	to := s.c.Nodes[slices.IndexFunc(s.c.Nodes, func(n *nodes.Node) bool { return !slices.Contains(busy, n) })]
	s.b.do(t, "move", "Shop", to.Name)
	s.c.WaitOnline(t, "Shop", to)
	s.b.do(t, "expectOutage")
	s.b.do(t, "move", coreGroup, to.Name)
	s.b.do(t, "seeReconnected", to.Name)
}

// loseNode cuts the power of the node that runs the role and serves the console.
func (s *session) loseNode(t *testing.T) {
	lost := s.c.WaitOnline(t, "Shop", nil)
	s.b.do(t, "seeOwner", "Shop", lost.Name)
	s.b.do(t, "expectOutage")
	if err := lost.Crash(); err != nil {
		t.Fatal(err)
	}
	owner := s.c.WaitElsewhere(t, "Shop", lost)
	s.b.do(t, "seeReconnected", s.c.WaitElsewhere(t, coreGroup, lost).Name)
	s.b.do(t, "seeOwner", "Shop", owner.Name)
	s.b.do(t, "readReason", "Shop", "Node lost", lost.Name, owner.Name)
	s.b.do(t, "seeIncident", "Shop", "was down from", "because node "+lost.Name+" was lost, and now runs on "+owner.Name)
	s.b.do(t, "see", "", "attention", lost.Name+`" is Down`)
	s.b.do(t, "see", "nodes/"+lost.Name, "has been down since")
	s.b.do(t, "see", "nodes/"+lost.Name+"/timeline", "Lost")
	if err := lost.Restart(); err != nil {
		t.Fatal(err)
	}
	s.c.WaitActive(t)
}

func (s *session) drain(t *testing.T) {
	drained := s.c.WaitOnline(t, "Shop", nil)
	s.b.do(t, "expectOutage") // the node may have the cluster's address
	s.b.do(t, "drain", drained.Name, "Shop")
	owner := s.c.WaitElsewhere(t, "Shop", drained)
	s.b.do(t, "readReason", "Shop", "Drained", drained.Name, owner.Name)
	s.b.do(t, "resume", drained.Name)
	s.c.WaitOnline(t, "Shop", drained)
	s.b.do(t, "seeReconnected", s.c.WaitOnline(t, coreGroup, nil).Name)
}

func (s *session) database(t *testing.T) {
	s.b.do(t, "createDatabase", "orders", nodes.Free(0, 109).String(), "NODE1", "NODE2")
	s.c.WaitOnline(t, clones.RoleName("orders"), nil)
	if _, err := s.c.Property(clones.InstanceName("orders", "NODE3"), "Port"); err == nil {
		t.Error("the database has an instance on a node that was not chosen")
	}
	s.b.do(t, "seeBackups", "orders", "Set up backups")
	repository := backUpDatabase(t, s.c, "orders")
	s.b.do(t, "seeBackups", "orders", repository, "Backup ended", "MiB")
	s.b.do(t, "seeApplication", "orders", "Database", nodes.Free(0, 109).Addr().String())
	s.b.do(t, "see", "applications/orders/backups", repository, "Back up now")
}

// fileServer finds the users of a server that is offline on its application's page.
func (s *session) fileServer(t *testing.T) {
	s.c.Group(t, "Files", nodes.Resource{Name: "Files server", Type: "File Server"})
	s.b.do(t, "seeApplication", "Files", "File server", "Offline")
	s.b.do(t, "see", "applications/Files/users", "They are shown while it is online")
}

func (s *session) clone(t *testing.T) {
	createClone(t, s.c, "store")
	s.b.do(t, "startClone", "store")
	to := s.c.Next(s.c.WaitOnline(t, clones.RoleName("store"), nil))
	s.b.do(t, "switchOver", clones.InstanceName("store", to.Name))
	s.c.WaitOnline(t, clones.RoleName("store"), to)
	s.b.do(t, "searchFor", "store", "Clone store")
	s.b.do(t, "instanceStays", clones.InstanceName("store", to.Name))
}

func (s *session) timing(t *testing.T) {
	s.b.do(t, "chooseTiming")
	s.b.do(t, "setProperty", "cluster", "SameSubnetThreshold", "40")
	s.b.do(t, "see", "cluster", "The profile is custom. The lease is 10 s")
}

// loseQuorum leaves only the node that serves the console. The page uses that node's own address,
// because the cluster's address goes away with the lease.
func (s *session) loseQuorum(t *testing.T) {
	last, others := s.c.Nodes[0], s.c.Nodes[1:]
	s.b.do(t, "open", fmt.Sprintf("https://%s:%d/", last.Address(), port))
	s.b.do(t, "logIn", admin, nodes.Password)
	s.b.do(t, "expectOutage")
	if err := nodes.Each(others, (*nodes.Node).Crash); err != nil {
		t.Fatal(err)
	}
	s.b.do(t, "seeNoQuorum", others[0].Name+", "+others[1].Name)
	if err := nodes.Each(others, (*nodes.Node).Restart); err != nil {
		t.Fatal(err)
	}
	s.c.WaitActive(t)
	s.b.do(t, "seeReconnected", last.Name)
}

func (s *session) finish(t *testing.T) {
	s.b.do(t, "deleteGroup", "Shop")
	if _, _, err := s.c.Owner("Shop"); err == nil {
		t.Error("the group still exists")
	}
	s.b.do(t, "logOut")
}
