package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/exit"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// fakeDatabase plays a database on the nodes A, B and C for the mock server.
type fakeDatabase struct {
	clones.Clone
	unconfirmed string
	created     []postgres.CreateRequest // without the dry runs
	named       string                   // the node that was named as the primary
	onCreate    func()
	unlogged    bool
	requests    []string // about settings and backups, as JSON
	replaced    []postgres.ReplaceRequest
	fault       string // of a replacement
}

var fakeBackups = []postgres.Backup{{Label: "1F", Kind: "full", Ended: time.Unix(0, 0), Bytes: 3 << 20, StoredBytes: 1 << 19}}

func newFakeDatabase() *fakeDatabase {
	d := &fakeDatabase{Clone: clones.Clone{Name: "shop", Type: postgres.Type, PromotedMax: 1, Wanted: true, State: clones.Online}, onCreate: func() {}}
	for _, node := range []string{"A", "B", "C"} {
		d.Instances = append(d.Instances, clones.Instance{
			Member:    clones.Member{Node: node, Resource: "shop-" + node, State: clones.Online, Wanted: true},
			Available: true, Score: new(int32(100)), Database: &postgres.Report{Authority: "PEM of " + node + "\n"},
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
	case control.ListObjects.Code:
		address := bulk.Property{Name: "Address", Private: true, Syntax: proplist.SyntaxSZ, Data: proplist.AppendText(nil, "192.0.2.100")}
		answer = bulk.Listing{Groups: []bulk.Group{{Resources: []bulk.Resource{{Type: "IP Address", Stored: []bulk.Property{address}}}}}}
	case control.ChangeClone.Code:
		var change clones.Change
		if json.Unmarshal(in.InBuffer, &change) == nil && !change.DryRun {
			d.named = change.Node
		}
	case control.ChangeSettings.Code, control.SetDatabaseBackup.Code, control.AddDatabaseReaders.Code:
		d.requests, answer = append(d.requests, string(in.InBuffer)), 1
	case control.ListDatabaseBackups.Code:
		answer = postgres.BackupList{Repository: "/b", Schedule: "6h", FullSchedule: "7d", Keep: 2, Backups: fakeBackups}
	case control.ReadDatabaseHistory.Code:
		answer = postgres.History{Notes: []string{"the directories of C are not listed"}, States: []postgres.DataState{
			{
				ID: "0a1b2c3d", Major: 15, Ended: time.Unix(60, 0), EndedBy: postgres.Upgrade, Backups: 2, Earliest: time.Unix(0, 0),
				Directories: []postgres.KeptDirectory{{Node: "A", Complete: true}, {Node: "B"}},
			},
			{ID: "4e5f6a7b", Major: 18, Present: true},
		}}
	case control.BackUpDatabase.Code:
		if answer = (postgres.BackupAnswer{Pending: true}); slices.Contains(d.requests, string(in.InBuffer)) {
			answer = postgres.BackupAnswer{Backups: fakeBackups}
		}
		d.requests = append(d.requests, string(in.InBuffer))
	case control.ReplaceDatabase.Code:
		var r postgres.ReplaceRequest
		_ = json.Unmarshal(in.InBuffer, &r) // the test checks the request
		begun := !r.Check && r.Action != postgres.Discard && r.Action != postgres.Recreate
		d.replaced = append(d.replaced, r)
		answer = postgres.ReplaceAnswer{Begun: begun, Pending: begun, Detail: "the plan", Basis: "the basis"}
	case control.ReadReplacement.Code:
		answer = postgres.ReplaceAnswer{Begun: true, Detail: "the outcome", Fault: d.fault}
	case control.TestDatabaseRestore.Code:
		answer = postgres.RestoreTestAnswer{Node: "B", Backup: fakeBackups[0], Seconds: 2, Skipped: []string{"it is damaged"}}
	case control.CreatePostgreSQL.Code, control.CreateDatabase.Code:
		var r postgres.CreateRequest
		if json.Unmarshal(in.InBuffer, &r) == nil && !r.DryRun {
			d.created = append(d.created, r)
			d.onCreate()
		}
		result := postgres.CreateResult{Name: r.Name, Address: "192.0.2.100", Port: postgres.DefaultPort, Unconfirmed: d.unconfirmed}
		result.Unlogged, result.Database, result.Owner = d.unlogged, r.Database, r.Owner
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

func TestPostgresAsksBeforeEmptyingTables(t *testing.T) {
	d := newFakeDatabase()
	d.unlogged = true
	host, adopt := d.server().start(t), append(createShop[:5:5], "--adopt", "a:/srv/shop")
	if _, err := clusctl(t, host, adopt...); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), "unlogged") || d.created != nil {
		t.Fatalf("without a confirmation: %v", err)
	}
	if _, err := clusctl(t, host, append(adopt, "--yes")...); err != nil || !d.created[0].EmptyUnlogged {
		t.Errorf("sent %+v: %v", d.created, err)
	}
}

func TestPostgresCreatesApplication(t *testing.T) {
	d := newFakeDatabase()
	d.Instances[0].Database.Findings = []postgres.Finding{{Kind: postgres.SettingRefused, Detail: "no space"}}
	s := d.server()
	out, err := clusctl(t, s.start(t), append(createShop[:5:5], "--database", "host=x", "--owner", "o'neil")...)
	if err != nil || strings.Contains(s.calls(), fmt.Sprintf("Code:%d ", control.CreatePostgreSQL.Code)) {
		t.Fatalf("it has failed, or an older server would ignore the flags: %v", err)
	}
	want := "-U postgres\nPGDATABASE='host=x' PGPASSWORD=" + d.created[0].OwnerPassword + ` psql -h 192.0.2.100 -U 'o'\''neil'` + "\n"
	if !strings.HasSuffix(out, want) || !strings.Contains(out, "warning: A: no space") {
		t.Errorf("it has printed\n%s", out)
	}
}

func TestPostgresSettingsAndBackups(t *testing.T) {
	keys := t.TempDir() + "/keys"
	if err := os.WriteFile(keys, []byte("\ufeffaccess\r\nse:cret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const row = "1F      full  1970-01-01T00:00:00Z  3.0 MiB  0.5 MiB\n"
	for _, c := range []struct{ command, sent, printed string }{
		{"set shop search_path=a,b jit=off", `"set":["search_path=a,b","jit=off"]`, ""},
		{"reset shop jit", `"reset":["jit"]`, ""},
		{"access add shop rule --first", `"addRules":["rule"],"first":true`, ""},
		{"access rm shop rule", `"removeRules":["rule"]`, ""},
		{"backup set shop --repository s3://b --key-file " + keys, `{"location":"s3://b","accessKey":"access","secretKey":"se:cret"}`, ""},
		{"backup off shop --yes", `"off":true`, ""},
		{"backup now shop --full", `"full":true`, row},
	} {
		d := newFakeDatabase()
		out, err := clusctl(t, d.server().start(t), strings.Fields("postgres "+c.command)...)
		if err != nil || !strings.Contains(strings.Join(d.requests, ""), c.sent) || !strings.HasSuffix(out, c.printed) {
			t.Errorf("%s has sent %s: %v\n%s", c.command, d.requests, err, out)
		}
	}
}

// databaseOutputs has the whole output of each command that shows a database.
var databaseOutputs = map[string]string{
	"settings":    "SETTING      VALUE\nsearch_path  a,b\n",
	"access list": "RULE\nlocal all all peer\n",
	"certificate": "PEM of B\n",
	"list":        "NAME  STATE   ADDRESS      PORT  PRIMARY  RUNNING\nshop  Online  192.0.2.100  5432  B        3 of 3\n",
	"show": `Database "shop" is Online, at 192.0.2.100, port 5432.

NODE  INSTANCE  STATE   DATABASE   SYNCHRONOUS  LAG
A     shop-A    Online  streaming  yes          0 B
B     shop-B    Online  primary    yes
C     shop-C    Online  streaming  yes          0 B
`,
	"history": `STATE     VERSION  ENDED                            DIRECTORIES              BACKUPS
0a1b2c3d  15       1970-01-01T00:01:00Z by upgrade  A, B (may lack commits)  2 since 1970-01-01T00:00:00Z
4e5f6a7b  18       not yet                          -                        -
note: the directories of C are not listed
`,
	"backup list": `Repository  /b
Schedule    6h; full: 7d; full backups kept: 2

BACKUP  KIND  ENDED                 DATA     STORED
1F      full  1970-01-01T00:00:00Z  3.0 MiB  0.5 MiB
`,
}

func TestPostgresOutputs(t *testing.T) {
	d := newFakeDatabase()
	d.promote("B")
	for name, item := range map[string]string{postgres.PropParameters: "search_path=a,b", postgres.PropAccessRules: "local all all peer"} {
		list := proplist.AppendText(proplist.AppendText(nil, item), "")
		d.Stored = append(d.Stored, bulk.Property{Name: name, Private: true, Syntax: proplist.SyntaxMultiSZ, Data: list})
	}
	host := d.server().start(t)
	for command, want := range databaseOutputs {
		if command != "list" {
			command += " shop"
		}
		if out, err := clusctl(t, host, strings.Fields("postgres "+command)...); err != nil || out != want {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
}

func TestPostgresFailures(t *testing.T) {
	d := newFakeDatabase()
	d.Instances[1].Database.Findings = []postgres.Finding{{Kind: postgres.SettingRefused, Detail: "no such library"}}
	d.Instances[0].Database.Findings = []postgres.Finding{{Kind: postgres.ApplicationMissing, Detail: "no space"}}
	host := d.server().start(t)
	for command, want := range map[string]string{
		"create shop --address 192.0.2.9/24": "incomplete on A: no space",
		"set shop a=b":                       "does not work on B: no such library",
		"restart shop --yes":                 "does not work on B: no such library",
		"set shop":                           "takes NAME SETTING=VALUE",
		"backup set shop --keep 0":           "--keep takes",
		"backup off shop":                    "--yes",
		"restore copy --from shop --time=":   "--time is empty",
		"backup now shop --wait-timeout 0s":  "the backup goes on",
	} {
		if _, err := clusctl(t, host, strings.Fields("postgres "+command)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
}

func FuzzRepositoryKeys(f *testing.F) {
	f.Add("access:se:cret\n")
	f.Add("a\nb\nc")
	f.Fuzz(func(t *testing.T, text string) {
		access, secret, err := splitRepositoryKeys(text)
		if a, s, again := splitRepositoryKeys(access + "\n" + secret); a != access || s != secret || (again == nil) != (err == nil) {
			t.Errorf("%q yields %q and %q, and then %q and %q", text, access, secret, a, s)
		}
	})
}

// Other files of keys have two lines too. Their labels must not be taken for keys.
func TestLabelledRepositoryKeys(t *testing.T) {
	for _, text := range []string{"Access key ID,Secret access key\nA,B\n", "aws_access_key_id=A\naws_secret_access_key=B\n"} {
		if access, _, err := splitRepositoryKeys(text); err == nil {
			t.Errorf("%q yields the key %q", text, access)
		}
	}
}
