//go:build system || long

package management

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/msrpc/dcom"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp"
	cleanup "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclustercleanup/v0"
	clusterlog "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclusterlog/v0"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmi"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmi/ienumwbemclassobject/v0"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmi/iwbemlevel1login/v0"

	"clusd/clusdb/sd"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

var levelNames = map[admin.Level]string{admin.LevelNone: "none", admin.LevelRead: "read", admin.LevelBackup: "backup", admin.LevelAll: "all"}

// accessProbe finds the access of one account on one node. It keeps what it has opened, and uses
// that again in its next run.
type accessProbe struct {
	c         *nodes.Cluster
	node      *nodes.Node
	user, sid string
	api       httpAPI
	cookies   string

	held map[string]func() string
}

func addAccount(t *testing.T, n *nodes.Node, user, group string) (sid string) {
	t.Helper()
	out, err := n.Clusd(nodes.Password+"\n", "user", "add", user, "--cluster", "--group", group)
	wsCheck(t, err)
	return regexp.MustCompile(`S-1-5-21[-\d]+`).FindString(out)
}

func dialAs(t *testing.T, c *nodes.Cluster, n *nodes.Node, user string) (cl *client.Client, err error) {
	t.Helper()
	err = c.Network.Do(func() (failed error) {
		cl, failed = client.Dial(context.Background(), client.Config{Nodes: []string{n.Address()}, User: user, Password: nodes.Password})
		return failed
	})
	if err == nil {
		t.Cleanup(func() { _ = cl.Close() })
	}
	return cl, err
}

// levelOf returns the level that the errors of a read and of a change show.
func levelOf(t *testing.T, denied, read, change error) string {
	t.Helper()
	switch {
	case errors.Is(read, denied):
		return "none"
	case read == nil && errors.Is(change, denied):
		return "read"
	}
	wsCheck(t, errors.Join(read, change))
	return "all"
}

func (p *accessProbe) clusAPI(t *testing.T) func() string {
	t.Helper()
	var group *client.Object
	cl, err := dialAs(t, p.c, p.node, p.user)
	if err == nil {
		group, err = cl.Open(client.Groups, "Shop")
	}
	return func() string {
		if err != nil {
			return levelOf(t, win32.ErrAccessDenied, err, nil)
		}
		_, read := group.ID()
		return levelOf(t, win32.ErrAccessDenied, read, group.Rename("Shop"))
	}
}

// wmiResult runs a query, and returns a function that reads its result.
func (p *accessProbe) wmiResult(t *testing.T) func() string {
	t.Helper()
	_, err := activateCSVP(t, p.node, p.user, wmi.Level1LoginClassID, iwbemlevel1login.Level1LoginIID, iwbemlevel1login.NewLevel1LoginClient)
	if err != nil {
		return func() string { return levelOf(t, csvpDenied, err, nil) }
	}
	w := dialWMI(t, p.node, p.user)
	found, err := w.execQuery("SELECT Name FROM MSCluster_ResourceGroup", 0)
	w.check(err)
	enum, err := ienumwbemclassobject.NewEnumClassObjectClient(w.ctx, w.conn, dcom.WithIPID(found.Enum.InterfacePointer().IPID()))
	w.check(err)
	return func() string {
		next, failed := enum.Next(w.ctx, &ienumwbemclassobject.NextRequest{This: w.this, Timeout: -1, Count: 1})
		if next != nil && uint32(next.Return) == wbemAccessDenied && len(next.Objects) == 0 {
			return "none"
		}
		w.check(failed)
		return "read"
	}
}

// httpSession logs in, and returns a function that asks with the cookie for the session's access.
func (p *accessProbe) httpSession(t *testing.T) func() string {
	t.Helper()
	login := p.api.try(t, `"access"`, "POST /session", "-c", p.cookies, "--json", fmt.Sprintf(`{"user":%q,"password":%q}`, p.user, nodes.Password))
	return func() string {
		answer := login
		if answer == nil { // the error has the response
			answer = p.api.try(t, "\x00", "GET /session", "-b", p.cookies)
		}
		if m := regexp.MustCompile(`"access":"(\w+)"`).FindStringSubmatch(answer.Error()); m != nil {
			return m[1]
		}
		if !strings.Contains(answer.Error(), "ERROR_ACCESS_DENIED") {
			t.Fatal(answer)
		}
		return "none"
	}
}

func (p *accessProbe) csvp(t *testing.T) string {
	t.Helper()
	_, read := activateCSVP(t, p.node, p.user, csvp.ClusterLogClassID, clusterlog.ClusterLogIID, clusterlog.NewClusterLogClient)
	_, change := activateCSVP(t, p.node, p.user, csvp.ClusterCleanupClassID, cleanup.ClusterCleanupIID, cleanup.NewClusterCleanupClient)
	return levelOf(t, csvpDenied, read, change)
}

func (p *accessProbe) wsman(t *testing.T) string {
	t.Helper()
	w := winrm{c: p.c, URL: "http://" + p.node.Address() + ":5985/wsman", User: p.user}
	var errs [2]error
	for i, a := range w.send(t, wsCall("get", "ResourceGroup", "Shop", nil), wsCall("put", "ResourceGroup", "Shop", wsObject{"Description": {p.user}})) {
		if strings.HasPrefix(a.Fault, "wsman:AccessDenied") {
			errs[i] = os.ErrPermission
		} else if a.Fault != "" {
			errs[i] = errors.New(a.Fault)
		}
	}
	return levelOf(t, os.ErrPermission, errs[0], errs[1])
}

// run adds the level on each front end to got.
func (p *accessProbe) run(t *testing.T, got map[string]string) {
	t.Helper()
	for name, use := range p.held {
		got["held "+name] = use()
	}
	p.held = map[string]func() string{"ClusAPI": p.clusAPI(t), "WMI": p.wmiResult(t), "HTTP": p.httpSession(t)}
	for name, use := range p.held {
		got[name] = use()
	}
	got["MS-CSVP"], got["WS-Management"] = p.csvp(t), p.wsman(t)
}

// shownLevel returns the level that a front end shows to an account whose level was before, and is
// now. Most probes cannot tell all levels apart.
func shownLevel(frontEnd string, before, now admin.Level) string {
	name, held := strings.CutPrefix(frontEnd, "held ")
	level := now
	if held && (name != "HTTP" || before == admin.LevelNone) { // a cookie has no level of its own
		level = min(before, now)
	}
	if name == "WMI" || name == "winreg" || name == "share" || name != "HTTP" && level == admin.LevelBackup {
		level = min(level, admin.LevelRead)
	}
	return levelNames[level]
}

// startAccessScript starts testdata/access.py, and returns a function that makes it report.
func startAccessScript(t *testing.T, c *nodes.Cluster, n *nodes.Node, users []string) func() map[string]map[string]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), python, append([]string{"testdata/access.py", n.Address(), nodes.Password}, users...)...)
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	wsCheck(t, errors.Join(errIn, errOut, c.Network.Do(cmd.Start)))
	t.Cleanup(func() { _ = cmd.Wait() })
	reports := json.NewDecoder(out)
	return func() (levels map[string]map[string]string) {
		_, err := fmt.Fprintln(in)
		wsCheck(t, errors.Join(err, reports.Decode(&levels)))
		return levels
	}
}

// Access is changed through one node. The other one must obey at once, on every front end, for new
// connections and for what was opened before.
func TestAccessOnAllFrontEnds(t *testing.T) {
	need.Programs(t, "smbd", "curl", python)
	c := start(t, nodes.Options{Config: managed + "http: {port: 3347}\n"})
	c.Group(t, "Shop")
	first, n := c.Nodes[0], c.Nodes[1]
	waitLogged(t, n, "serving SMB")
	wsCheck(t, os.WriteFile(filepath.Join(n.StateDir(), "reports", "smb.log"), []byte("log\n"), 0o600))
	api := httpAPI{c, n.Address(), sharedCertificate(t, c), []string{"-H", "X-Requested-With: test"}}
	users := []string{"administrator2", "system2", "operator2"}
	var probes []*accessProbe
	for i, group := range []string{"S-1-5-32-544", "S-1-5-18", "S-1-5-32-551"} {
		sid := addAccount(t, first, users[i], group)
		probes = append(probes, &accessProbe{c: c, node: n, user: users[i], sid: sid, api: api, cookies: filepath.Join(t.TempDir(), "cookies")})
	}
	own := "O:BAG:BAD:(A;;CCDC;;;" + addAccount(t, first, "boss", "S-1-5-32-544") + ")"
	boss, err := dialAs(t, c, first, "boss")
	wsCheck(t, err)
	set := func(sddl string) error {
		d, errParse := sd.ParseSDDL(sddl)
		wsCheck(t, errParse)
		raw, errMarshal := d.Marshal()
		return errors.Join(errMarshal, boss.SetSecurity(raw, 0, false))
	}
	defer func() { wsCheck(t, set(sd.DefaultClusterSDDL)) }()
	each := func(access client.Access, deny bool) (err error) {
		for _, p := range probes {
			err = errors.Join(err, boss.SetAccess(p.sid, access, deny))
		}
		return err
	}
	report := startAccessScript(t, c, n, users)

	const none, read, backup, all = admin.LevelNone, admin.LevelRead, admin.LevelBackup, admin.LevelAll
	var before [3]admin.Level
	for _, step := range []struct {
		name   string
		change func() error
		want   [3]admin.Level
	}{
		{"grant", func() error { return errors.Join(set(own), each(client.AccessFull, false)) }, [3]admin.Level{all, all, all}},
		{"grant --read", func() error { return each(client.AccessRead, false) }, [3]admin.Level{read, read, backup}},
		{"rm", func() error { return each(client.AccessNone, false) }, [3]admin.Level{none, none, backup}},
		{"set", func() error { return set(sd.DefaultClusterSDDL) }, [3]admin.Level{all, all, backup}},
		{"block", func() error { return each(client.AccessFull, true) }, [3]admin.Level{}},
	} {
		wsCheck(t, step.change())
		got := report()
		for i, p := range probes {
			p.run(t, got[p.user])
			for frontEnd, level := range got[p.user] {
				if want := shownLevel(frontEnd, before[i], step.want[i]); level != want {
					t.Errorf("after %s, %s has %s through %s, want %s", step.name, p.user, level, frontEnd, want)
				}
			}
		}
		before = step.want
	}
	records, err := n.Clusd("", "audit", "--who", "boss")
	if err != nil || !strings.Contains(records, "block "+probes[0].sid) {
		t.Errorf("the audit lacks the block: %v\n%s", err, records)
	}
}
