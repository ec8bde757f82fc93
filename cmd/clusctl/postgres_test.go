package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/exit"
	"clusd/opnums/wire"
)

// fakeDatabase plays a database on the nodes A, B and C for the mock server.
type fakeDatabase struct {
	clones.Clone
	unconfirmed string
	created     []postgres.CreateRequest // without the dry runs
	named       string                   // the node that was named as the primary
	onCreate    func()
}

func newFakeDatabase() *fakeDatabase {
	d := &fakeDatabase{Clone: clones.Clone{Name: "shop", Type: postgres.Type, PromotedMax: 1, Wanted: true, State: clones.Online}, onCreate: func() {}}
	for _, node := range []string{"A", "B", "C"} {
		d.Instances = append(d.Instances, clones.Instance{
			Member:    clones.Member{Node: node, Resource: "shop-" + node, State: clones.Online, Wanted: true},
			Available: true, Score: new(int32(100)), Database: &postgres.Report{},
		})
	}
	d.promote("A")
	return d
}

func (d *fakeDatabase) promote(node string) {
	d.Promoted, d.Roles = []string{node}, []clones.Member{{Node: node, Group: "shop-primary", State: clones.Online}}
	for i := range d.Instances {
		instance := &d.Instances[i]
		instance.Database.State, instance.Database.Synchronous = postgres.Streaming, true
		if instance.Promoted = instance.Node == node; instance.Promoted {
			instance.Database.State = postgres.Primary
		}
	}
}

func (d *fakeDatabase) control(in wire.ClusterControlIn) wire.ClusterControlOut {
	var answer any = struct{}{}
	switch in.ControlCode {
	case control.ListClones.Code:
		answer = []clones.Clone{d.Clone}
	case control.ChangeClone.Code:
		var change clones.Change
		if json.Unmarshal(in.InBuffer, &change) == nil && !change.DryRun {
			d.named = change.Node
		}
	case control.CreatePostgreSQL.Code:
		var r postgres.CreateRequest
		if json.Unmarshal(in.InBuffer, &r) == nil && !r.DryRun {
			d.created = append(d.created, r)
			d.onCreate()
		}
		result := postgres.CreateResult{Name: r.Name, Address: "192.0.2.100", Port: postgres.DefaultPort, Unconfirmed: d.unconfirmed}
		result.SetPassword("")
		answer = result
	}
	text, _ := json.Marshal(answer) //nolint:errchkjson // all answers can be encoded
	return clusterAnswer(string(text))
}

func (d *fakeDatabase) server() *server {
	opened := ""
	return &server{answers: []any{
		d.control,
		func(in wire.OpenResourceExIn) wire.OpenResourceExOut {
			opened = in.ResourceName
			return wire.OpenResourceExOut{}
		},
		func() wire.RestartResourceOut {
			d.InstanceOn(strings.TrimPrefix(opened, "shop-")).Database.Run += "+"
			return wire.RestartResourceOut{}
		},
		func() wire.MoveGroupOut {
			d.InstanceOn(d.Promoted[0]).Database.Run += "+"
			d.promote("B")
			return wire.MoveGroupOut{}
		},
	}}
}

var createShop = strings.Fields("postgres create shop --address 192.0.2.100/24")

// The password is printed also if the response is lost, and if the wait fails.
func TestPostgresCreateKeepsPassword(t *testing.T) {
	d := newFakeDatabase()
	s := d.server()
	d.onCreate = func() { d.onCreate = func() {}; s.cut() }
	*d.Instances[2].Database = postgres.Report{State: postgres.Copying, Detail: "40%"}
	out, err := clusctl(t, s.start(t), append(createShop, "--wait-timeout", "1s")...)
	if exit.Code(err) != exit.Timeout || !strings.Contains(err.Error(), "shop-C is copying: 40%") || len(d.created) != 2 {
		t.Fatalf("%d requests: %v\n%s", len(d.created), err, out)
	}
	want := `s  A primary, B streaming, C copying \(40%\)\nPGPASSWORD=` + d.created[0].Password + ` psql -h 192.0.2.100 -U postgres\n$`
	if d.created[0].Password == "" || d.created[1].Password != d.created[0].Password || !regexp.MustCompile(want).MatchString(out) {
		t.Errorf("sent %+v, and printed\n%s", d.created, out)
	}
}

func TestPostgresAdoptsEarlierMember(t *testing.T) {
	d := newFakeDatabase()
	d.unconfirmed = "A"
	host, adopt := d.server().start(t), append(createShop[:5:5], "--adopt", "a:/srv/shop")
	if _, err := clusctl(t, host, adopt...); exit.Code(err) != exit.Usage || d.created != nil {
		t.Fatalf("without a confirmation: %v", err)
	}
	out, err := clusctl(t, host, append(adopt, "--yes")...)
	if err != nil || d.named != "A" || d.created[0].Password != "" || !strings.HasSuffix(out, "\npsql -h 192.0.2.100 -U postgres\n") {
		t.Errorf("%q was named: %v\n%s", d.named, err, out)
	}
}

func TestPostgresRestart(t *testing.T) {
	d := newFakeDatabase()
	host := d.server().start(t)
	out, err := clusctl(t, host, "postgres", "restart", "shop", "--yes")
	steps := regexp.MustCompile(`(?m)^ .*\n`).ReplaceAllString(out, "")
	if err != nil || steps != "restarted the standby on B\nrestarted the standby on C\nswitched over to B\nrestarted the former primary on A\n" {
		t.Errorf("%v\n%s", err, out)
	}
	d.Instances[2].Database.Synchronous = false
	if _, err = clusctl(t, host, "postgres", "restart", "shop", "--yes"); err == nil || !strings.Contains(err.Error(), "shop-C is streaming, not synchronous") {
		t.Errorf("with a standby that cannot take over: %v", err)
	}
}
