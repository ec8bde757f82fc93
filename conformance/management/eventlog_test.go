//go:build system || long

package management

import (
	"context"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/binxml"
	evt "github.com/oiweiwei/go-msrpc/msrpc/even6/ieventservice/v1"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"
	"github.com/oiweiwei/go-msrpc/text/encoding/utf16le"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

const (
	eventProvider = "Microsoft-Windows-FailoverClustering"
	operational   = eventProvider + "/Operational"

	// Flags of a query for a channel ([MS-EVEN6] 3.1.4.12).
	oldestFirst = 0x101
	newestFirst = 0x201

	// eventsOfShop selects the events of the group Shop and those of lost nodes.
	eventsOfShop = `<QueryList><Query Id="0">
		<Select Path="System">*[EventData[Data[@Name='ResourceGroup']='Shop'] or System[(EventID=1135)]]</Select>
		<Select Path="` + operational + `">*[EventData[Data[@Name='ResourceGroup']='Shop']]</Select></Query></QueryList>`
)

// loggedEvent is an event as go-msrpc renders it.
type loggedEvent struct {
	ID       uint16   `xml:"System>EventID"`
	Record   uint64   `xml:"System>EventRecordID"`
	Computer string   `xml:"System>Computer"`
	Data     []string `xml:"EventData>Data"`
}

func decodeEvent(record []byte) (e loggedEvent, err error) {
	set, err := binxml.Unmarshal(record)
	if err != nil {
		return e, err
	}
	renderer := binxml.NewRenderer()
	renderer.EscapeText = true
	err = xml.Unmarshal([]byte(renderer.Render(set.Document)), &e)
	return e, err
}

// eventClient is go-msrpc's connection to the event log of a node.
type eventClient struct {
	evt.EventServiceClient
	ctx context.Context
}

// dialEventLog connects as the account reader.
func dialEventLog(tb testing.TB, n *nodes.Node, protection dcerpc.Option) *eventClient {
	tb.Helper()
	ctx := gssapi.NewSecurityContext(tb.Context(), gssapi.WithCredential(credential.NewFromPassword(reader, nodes.Password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM))
	conn, err := dcerpc.Dial(ctx, n.Address()+":3346", dcerpc.WithDialer(n), dcerpc.WithTimeout(nodes.Patience))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { conn.Close(context.Background()) })
	service, err := evt.NewEventServiceClient(ctx, conn, protection)
	if err != nil {
		tb.Fatal(err)
	}
	return &eventClient{service, ctx}
}

// query returns up to count events.
func (c *eventClient) query(channel, text string, flags, count uint32) (list []loggedEvent, err error) {
	const noMoreItems = 259
	q, err := c.RegisterLogQuery(c.ctx, &evt.RegisterLogQueryRequest{Path: channel, Query: text, Flags: flags})
	if err != nil {
		return nil, err
	}
	defer c.Close(c.ctx, &evt.CloseRequest{Handle: q.OperationControl.ContextHandle()})
	defer c.Close(c.ctx, &evt.CloseRequest{Handle: q.Handle.ContextHandle()})
	batch, err := c.QueryNext(c.ctx, &evt.QueryNextRequest{LogQuery: q.Handle, RequestedRecordsLength: count})
	if err != nil && (batch == nil || batch.Return != noMoreItems) {
		return nil, err
	}
	for i, at := range batch.EventDataIndices {
		e, failed := decodeEvent(batch.ResultBuffer[at : at+batch.EventDataSizes[i]])
		if failed != nil {
			return nil, failed
		}
		list = append(list, e)
	}
	return list, nil
}

// message renders the text of an event.
func (c *eventClient) message(e loggedEvent) (string, error) {
	p, err := c.GetPublisherMetadata(c.ctx, &evt.GetPublisherMetadataRequest{PublisherID: eventProvider})
	if err != nil {
		return "", err
	}
	values := new(evt.VariantList)
	for _, text := range e.Data {
		arm := &evt.Variant_Variant{Value: &evt.Variant_StringValue{StringValue: text}}
		values.Properties = append(values.Properties, &evt.Variant{Type: evt.VariantTypeString, Variant: arm})
	}
	descriptor := append([]byte{byte(e.ID), byte(e.ID >> 8)}, make([]byte, 14)...)
	r, err := c.MessageRender(c.ctx, &evt.MessageRenderRequest{
		PublisherConfigObject: p.PublisherMetadata, EventID: descriptor, Values: values, Flags: 1, MaxSizeString: 4096,
	})
	if err != nil {
		return "", err
	}
	return utf16le.Decode(r.String)
}

// awaitEvents waits until the nodes have the wanted numbers of eventsOfShop, and returns the events
// of each.
func awaitEvents(t *testing.T, on []*nodes.Node, want ...string) [][]loggedEvent {
	t.Helper()
	logs := make([][]loggedEvent, len(on))
	for i, n := range on {
		c := dialEventLog(t, n, dcerpc.WithSeal())
		nodes.Wait(t, func() (err error) {
			logs[i], err = c.query("", eventsOfShop, oldestFirst, 100)
			var ids []string
			for _, e := range logs[i] {
				ids = append(ids, fmt.Sprint(e.ID))
			}
			if err == nil && strings.Join(ids, " ") != want[i] {
				return fmt.Errorf("%s has the events %+v, want %q", n, logs[i], want[i])
			}
			return err
		})
	}
	return logs
}

// readWithImpacket finds the log through the endpoint mapper, and prints its records in hex.
const readWithImpacket = `
import sys
from impacket.dcerpc.v5 import epm, even6, rpcrt, transport
host, user, password = sys.argv[1:]
t = transport.DCERPCTransportFactory(epm.hept_map(host, even6.MSRPC_UUID_EVEN6, protocol="ncacn_ip_tcp"))
t.set_credentials(user, password)
rpc = t.get_dce_rpc()
rpc.set_auth_level(rpcrt.RPC_C_AUTHN_LEVEL_PKT_PRIVACY)
rpc.connect()
rpc.bind(even6.MSRPC_UUID_EVEN6)

flags = even6.EvtQueryChannelName | even6.EvtReadOldestToNewest
request = even6.EvtRpcQueryNext()
request["LogQuery"] = even6.hEvtRpcRegisterLogQuery(rpc, "System\0", flags, "*[System[Level=2] and EventData/Data='Shop']\0")["Handle"]
request["NumRequestedRecords"] = 10
batch = rpc.request(request)
data = b"".join(batch["ResultBuffer"])
for at, size in zip(batch["EventDataIndices"], batch["EventDataSizes"]):
    print(data[at["Data"]:at["Data"] + size["Data"]].hex())
try:
    rpc.request(request)
    sys.exit("the query has no end")
except even6.DCERPCSessionError as e:
    assert e.get_error_code() == 259, e
even6.hEvtRpcClose(rpc, request["LogQuery"])
`

// shopOnSecond are the events that failShop leaves on the second node.
const shopOnSecond = "1641 1201 1069 1205 1254"

// failShop moves the group Shop from the first node to the second, where it fails for good.
func failShop(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	c.Group(t, "Shop", nodes.Resource{
		Name: "App", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 1000", "RestartThreshold=0"},
	})
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Groups, "Shop", func(g *client.Object) error {
			known, err := g.Formats()
			if err != nil {
				return err
			}
			threshold := known[slices.IndexFunc(known, func(p client.Property) bool { return p.Name == "FailoverThreshold" })]
			return errors.Join(threshold.SetText("0"), g.SetProperties([]client.Property{threshold}))
		})
	})
	c.OnlineGroup(t, "Shop")
	c.WaitOnline(t, "Shop", c.Nodes[0])
	c.Move(t, "Shop", c.Nodes[1])
	c.WaitOnline(t, "Shop", c.Nodes[1])
	c.Fail(t, "App")
}

func TestEventLog(t *testing.T) {
	need.Programs(t, python)
	c := start(t, nodes.Options{})
	first, second := c.Nodes[0], c.Nodes[1]
	failShop(t, c)
	events := awaitEvents(t, []*nodes.Node{second, first}, shopOnSecond, "1201 1204")[0]

	log := dialEventLog(t, second, dcerpc.WithSeal())
	for i, want := range []string{
		fmt.Sprintf("Group 'Shop' has moved from node '%s' to node '%s'. Reason: ", first, second),
		"Group 'Shop' has come online.",
		fmt.Sprintf("Resource 'App' of type 'Generic Application' in group 'Shop' has failed. Reason: App failed on %s", second),
		"Group 'Shop' stays failed. Reason: App failed",
		"Group 'Shop' does not fail over again. Reason: FailoverThreshold is used up (0 of 0",
	} {
		if text, err := log.message(events[i]); err != nil || !strings.HasPrefix(text, want) || events[i].Computer != second.String() {
			t.Errorf("%+v has the message %q, %v; want %q", events[i], text, err, want)
		}
	}

	out, err := runClient(t, c, readWithImpacket, python, "-", second.Address(), reader, nodes.Password)
	if err != nil {
		t.Fatal(err)
	}
	var read []loggedEvent
	for _, line := range strings.Fields(out) {
		record, invalid := hex.DecodeString(line)
		e, failed := decodeEvent(record)
		if err = errors.Join(invalid, failed); err != nil {
			t.Fatal(err)
		}
		read = append(read, e)
	}
	if fmt.Sprint(read) != fmt.Sprint(events[2:]) {
		t.Errorf("impacket has read %+v, and go-msrpc %+v", read, events[2:])
	}
	checkEventLogRefusals(t, c, log)
}

// checkEventLogRefusals asks the second node for what it must refuse. log is connected to it.
func checkEventLogRefusals(t *testing.T, c *nodes.Cluster, log *eventClient) {
	t.Helper()
	n := c.Nodes[1]
	if _, err := dialEventLog(t, n, dcerpc.WithSign()).query("System", "*", oldestFirst, 1); err == nil {
		t.Error("a query without sealing has succeeded")
	}
	if _, err := log.query("System", "*[starts-with(Data,'hunter2')]", oldestFirst, 1); err == nil {
		t.Error("a query with an unknown function has succeeded")
	}
	subscription := &evt.RegisterRemoteSubscriptionRequest{ChannelPath: "System", Query: "*"}
	other := dialEventLog(t, n, dcerpc.WithSeal()) // go-msrpc hangs up after a fault
	if _, err := other.RegisterRemoteSubscription(other.ctx, subscription); err == nil {
		t.Error("a subscription has succeeded")
	}
	c.Must(t, func(cl *client.Client) error { return cl.SetAccess("S-1-5-32-545", client.AccessRead, true) })
	const accessDenied = 5
	if r, err := log.GetChannelList(log.ctx, &evt.GetChannelListRequest{}); r == nil || r.Return != accessDenied {
		t.Errorf("without access: %+v, %v", r, err)
	}
	nodes.Wait(t, func() error {
		report, err := n.Clusd("", "windows-report")
		if err == nil && (!strings.Contains(report, "eventlog v1 0\n") || !strings.Contains(report, "in *[starts-with(Data,'')]\n")) {
			return fmt.Errorf("the report is\n%s", report)
		}
		return err
	})
}

// awaitOnEach waits until each node has the given number of events for a filter, and returns them.
func awaitOnEach(t *testing.T, c *nodes.Cluster, channel, filter string, count int) (merged []loggedEvent) {
	t.Helper()
	for _, n := range c.Nodes {
		log := dialEventLog(t, n, dcerpc.WithSeal())
		nodes.Wait(t, func() error {
			events, err := log.query(channel, filter, oldestFirst, 100)
			if err == nil && len(events) != count {
				return fmt.Errorf("%s has %+v for %s, want %d events", n, events, filter, count)
			}
			merged = append(merged, events...)
			return err
		})
	}
	return merged
}

const lostQuorum = "*[System[EventID=1177 and Level=1]]"

func TestEventLogOfLostQuorum(t *testing.T) {
	c := start(t, nodes.Options{Nodes: 3})
	c.WaitVoters(t, c.Nodes[0])
	awaitOnEach(t, c, "System", lostQuorum, 0)
	for k := range c.Network.Interconnects() {
		if err := c.Network.SetPorts(k, nodes.PortFault{Dead: true}); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(12 * time.Second) // two leases
	if err := c.Network.RepairSwitch(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	for i, e := range awaitOnEach(t, c, "System", lostQuorum, 1) {
		n := c.Nodes[i]
		text, err := dialEventLog(t, n, dcerpc.WithSeal()).message(e)
		if want := fmt.Sprintf("Node '%s' has lost quorum. Reason: its lease ended", n); err != nil || !strings.HasPrefix(text, want) {
			t.Errorf("%+v has the message %q, %v; want %q", e, text, err, want)
		}
	}
}
