//go:build system || long

package management

import (
	_ "embed"
	"errors"
	"testing"

	"github.com/oiweiwei/go-msrpc/msrpc/dcom/oaut"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmi/iwbemservices/v0"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmi/iwbemwcosmartenum/v0"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

//go:embed testdata/wmi_events.py
var wmiEventsScript string

// testWMIEvents leaves its subscriptions open, so the node must stop with them.
func testWMIEvents(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	need.Programs(t, python)
	got, err := runClient(t, c, wmiEventsScript, python, "-", c.Nodes[1].Address(), nodes.User, nodes.Password, wmiGroup)
	const want = `namespaces: ['CIMV2', 'MSCluster']
schema: [('MSCluster_AffinityRule', True)]
timeout: 0x40004
event: __InstanceModificationEvent Shop watched True
reset: 0x80041016
quota: [0, '0x8004106c']
after a release: 0
`
	if err != nil || got != want {
		t.Errorf("%v, got:\n%s\nwant:\n%s", err, got, want)
	}
}

// testSmartEvents reads an event from a smart enumerator that has outlived its plain one.
func testSmartEvents(t *testing.T, c *nodes.Cluster, w *wmiClient) {
	t.Helper()
	const text = "SELECT * FROM __InstanceModificationEvent WITHIN 1 WHERE TargetInstance ISA 'MSCluster_ResourceGroup'"
	found, err := w.services.ExecNotificationQuery(w.ctx, &iwbemservices.ExecNotificationQueryRequest{
		This: w.this, QueryLanguage: &oaut.String{Data: "WQL"}, Query: &oaut.String{Data: text}, Flags: wbemImmediately | wbemForwardOnly,
	})
	w.check(err)
	enum, held := w.smartEnum(found.Enum.InterfacePointer())
	w.release(held[:2]...)
	defer w.release(held[2])
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Groups, wmiGroup, func(o *client.Object) error {
			p := client.Property{Name: "Description", Syntax: proplist.SyntaxSZ}
			return errors.Join(p.SetText("watched again"), o.SetProperties([]client.Property{p}))
		})
	})
	page, err := enum.Next(w.ctx, &iwbemwcosmartenum.NextRequest{This: w.this, Timeout: -1, Count: 1})
	w.check(err)
	if events := w.decode([][]byte{page.Buffer}); len(events) != 1 || events[0].Object.Values()["TargetInstance"] == nil {
		t.Errorf("got the events %v", events)
	}
}
