package even6

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/binxml"
	"github.com/oiweiwei/go-msrpc/msrpc/dtyp"
	evt "github.com/oiweiwei/go-msrpc/msrpc/even6/ieventservice/v1"
	"github.com/oiweiwei/go-msrpc/text/encoding/utf16le"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
)

// listSource is a Source of events in ascending order.
type listSource []Event

func (l listSource) Read(s Selection) (found []Event, _ error) {
	all := slices.Clone(l)
	if s.Backward {
		slices.Reverse(all)
	}
	for _, e := range all {
		if (e.Record == s.From || e.Record < s.From == s.Backward) && len(found) < s.Limit && s.Match(&e) {
			found = append(found, e)
		}
	}
	return found, nil
}

// client is go-msrpc's client on a server of the sample's events.
type client struct {
	evt.EventServiceClient
	t        *testing.T
	ctx      context.Context
	service  *service
	refusals *refusal.Log
	denied   atomic.Bool
}

func (c *client) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) equal(what string, got, want any) {
	c.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("%s:\n got %v\nwant %v", what, got, want)
	}
}

func (c *client) status(what string, got uint32, want win32.Status) {
	c.t.Helper()
	c.equal(what, got, uint32(want))
}

// connect needs no logon. The tests on real nodes cover authentication and sealing.
func connect(t *testing.T, events []Event, p *Provider) *client {
	t.Helper()
	c := &client{t: t, ctx: t.Context(), refusals: new(refusal.Log)}
	iface := New(Config{Provider: p, Refusals: c.refusals, Open: func(*msrpc.Call, string) (Source, error) {
		if c.denied.Load() {
			return nil, win32.ErrAccessDenied
		}
		return listSource(events), nil
	}})
	iface.MinLevel = auth.LevelNone
	c.service = iface.Handler.(*service)
	server, err := msrpc.NewServer(msrpc.Config{Interfaces: []*msrpc.Interface{iface}})
	c.must(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	c.must(err)
	served := make(chan error)
	go func() { served <- server.Serve(context.Background(), l) }()
	conn, err := dcerpc.Dial(c.ctx, l.Addr().String())
	c.must(err)
	t.Cleanup(func() {
		conn.Close(context.Background())
		server.Shutdown(context.Background())
		<-served
		c.equal("queries after the end of the connection", c.service.queries.total, 0)
	})
	c.EventServiceClient, err = evt.NewEventServiceClient(c.ctx, conn, dcerpc.WithInsecure())
	c.must(err)
	return c
}

func connectToSample(t *testing.T) *client {
	t.Helper()
	p, events := sample()
	return connect(t, events, p)
}

// answered returns a response whatever its status. go-msrpc returns none for a fault.
func answered[T any](response *T, err error) *T {
	if response == nil {
		panic(err)
	}
	return response
}

func (c *client) register(text string, flags uint32) *evt.RegisterLogQueryResponse {
	return answered(c.RegisterLogQuery(c.ctx, &evt.RegisterLogQueryRequest{Path: "System", Query: text, Flags: flags}))
}

func (c *client) next(q *evt.LogQuery, count uint32) (sets []*binxml.ResultSet) {
	c.t.Helper()
	r := answered(c.QueryNext(c.ctx, &evt.QueryNextRequest{LogQuery: q, RequestedRecordsLength: count}))
	if r.ActualRecordsLength == 0 {
		c.status("the end of a query", r.Return, win32.ErrNoMoreItems)
	}
	for i, at := range r.EventDataIndices {
		data := r.ResultBuffer[at : at+r.EventDataSizes[i]]
		set, err := binxml.Unmarshal(data)
		c.must(err)
		c.equal("totalSize", set.TotalSize, len(data))
		c.equal("bookmarkSize", binary.LittleEndian.Uint32(data[set.BookmarkOffset:]), len(data)-int(set.BookmarkOffset))
		sets = append(sets, set)
	}
	return sets
}

func (c *client) records(q *evt.LogQuery, count uint32) (list []uint64) {
	c.t.Helper()
	for _, set := range c.next(q, count) {
		list = append(list, set.Bookmark.LogRecordNumbers[set.Bookmark.CurrentChannel])
	}
	return list
}

const bothChannels = `<QueryList><Query Id="7"><Select>*</Select><Select Path="Test/Operational">*</Select></Query>
	<Query><Select>*[System/Level=1]</Select></Query></QueryList>`

func TestQuery(t *testing.T) {
	c := connectToSample(t)
	q := c.register("*", flagChannel|flagForward)
	first := c.next(q.Handle, 1)[0]
	c.equal("the event", binxml.NewRenderer().Render(first.Document), "<Event xmlns='"+eventNamespace+"'><System>"+
		"<Provider Name='Test' Guid='{01020304-0506-0708-090A-0B0C0D0E0F10}' /><EventID>1069</EventID><Version>0</Version>"+
		"<Level>2</Level><Task>0</Task><Opcode>0</Opcode><Keywords>0x8000000000000000</Keywords>"+
		"<TimeCreated SystemTime='2026-01-02T09:00:00Z' /><EventRecordID>1</EventRecordID><Channel>System</Channel>"+
		"<Computer>N1</Computer><Security /></System>"+
		"<EventData><Data Name='Resource'>Größe <𝄞></Data><Data Name='Group'>Web</Data></EventData></Event>")
	c.equal("subqueries of an XPath filter", first.Subqueries, "[]")
	c.equal("the rest", c.records(q.Handle, 9), "[2 9]")
	c.equal("after the end", c.records(q.Handle, 9), "[]")
	_, err := c.Cancel(c.ctx, &evt.CancelRequest{Handle: q.OperationControl})
	c.must(err)

	var got []string
	for _, set := range c.next(c.register(bothChannels, flagChannel|flagBackward).Handle, 9) {
		b := set.Bookmark
		got = append(got, fmt.Sprint(set.Subqueries, b.LogRecordNumbers, b.CurrentChannel, b.ReadDirection))
	}
	c.equal("subqueries and bookmarks", strings.Join(got, ", "), "[7] [9 0] 0 1, [7] [9 5] 1 1, [7 4294967295] [2 5] 0 1, [7] [1 5] 0 1")
}

func TestSeek(t *testing.T) {
	mark := func(record int) string {
		return fmt.Sprintf("<BookmarkList>\r\n<Bookmark Channel='Test/Operational' RecordId='1'/>"+
			"<Bookmark Channel='system' RecordId='%d' IsCurrent='true'/></BookmarkList>", record)
	}
	c := connectToSample(t)
	for _, s := range []struct { // each after the first event was read
		direction, flags uint32
		offset           int64
		bookmark, want   string
		status           win32.Status
	}{
		{flagForward, seekFirst, 0, "", "[1 2 5 9]", 0},
		{flagForward, seekLast, -1, "", "[5 9]", 0},
		{flagForward, seekCurrent, 1, "", "[5 9]", 0},
		{flagForward, seekCurrent, 1 << 62, "", "[9]", 0},
		{flagForward, seekCurrent, -1 << 63, "", "[1 2 5 9]", 0},
		{flagForward, seekCurrent | seekStrict, 3, "", "[2 5 9]", errNotFound},
		{flagForward, seekBookmark, 1, mark(2), "[5 9]", 0},
		{flagForward, seekBookmark, 1, mark(9), "[]", 0},
		{flagForward, seekBookmark, 0, mark(4), "[2 5 9]", 0},
		{flagForward, seekBookmark | seekStrict, 0, mark(4), "[2 5 9]", errNotFound},
		{flagForward, seekBookmark, 0, "<BookmarkList/>", "[2 5 9]", win32.ErrInvalidParameter},
		{flagForward, seekFirst, -1, "", "[2 5 9]", win32.ErrInvalidParameter},
		{flagBackward, seekFirst, 2, "", "[2 1]", 0},
		{flagBackward, seekBookmark, 1, mark(2), "[1]", 0},
		{flagBackward, seekBookmark, 1, mark(1), "[]", 0},
	} {
		q := c.register(bothChannels, flagChannel|s.direction).Handle
		c.next(q, 1)
		r := answered(c.QuerySeek(c.ctx, &evt.QuerySeekRequest{LogQuery: q, Pos: s.offset, BookmarkXML: s.bookmark, Flags: s.flags}))
		c.status(fmt.Sprint(s), r.Return, s.status)
		c.equal(fmt.Sprint(s), c.records(q, 9), s.want)
	}
}

// A batch ends before 2 MiB, and the next one continues there.
func TestLargeBatch(t *testing.T) {
	p, _ := sample()
	var events []Event
	for i := range uint64(100) {
		events = append(events, Event{p.Definitions[1], i + 1, noon, "N1", []string{strings.Repeat("𝄞", 20_000)}})
	}
	c := connect(t, events, p)
	q := c.register("*", flagChannel|flagForward).Handle
	first := c.records(q, maxBatch)
	c.equal("the events of a batch", len(first), 31)
	c.equal("the next event", c.records(q, 1), "[32]")
}

func TestRefusals(t *testing.T) {
	c := connectToSample(t)
	const flags = flagChannel | flagForward
	invalid := c.register(`*[EventData[Data='a\' and contains(Data,'hunter2')]]`, flags)
	c.status("an unknown function", invalid.Return, errInvalidQuery)
	c.status("its RpcInfo", invalid.Error.Error, errInvalidQuery)
	c.status("a file", c.register("*", flagFile|flagForward).Return, win32.ErrNotSupported)
	c.status("both directions", c.register("*", flags|flagBackward).Return, win32.ErrInvalidParameter)
	const missing = `<QueryList><Query><Select Path="Application">*</Select><Select>*</Select></Query></QueryList>`
	c.status("a missing channel", c.register(missing, flags).Return, errInvalidChannelPath)
	tolerant := c.register(missing, flags|flagTolerate)
	c.status("its status", tolerant.QueryChannelInfo[0].Status, errChannelNotFound)
	c.equal("the other channel", c.records(tolerant.Handle, 9), "[1 2 9]")
	if r, err := c.ClearLog(c.ctx, &evt.ClearLogRequest{Control: tolerant.OperationControl, ChannelPath: "System"}); r != nil || err == nil {
		c.t.Errorf("clearing: %+v, %v", r, err)
	}
	var report []string
	for _, e := range c.refusals.Entries() {
		report = append(report, fmt.Sprint(e.Kind, " ", e.What))
	}
	c.equal("the report", strings.Join(report, "\n"), `channel eventlog: Application
channel eventlog: a log file
query eventlog: unsupported contains in *[EventData[Data='' and contains(Data,'')]]`)
}

func TestHarmlessPartsAreIgnored(t *testing.T) {
	const unknown = 0x80008000
	c := connectToSample(t)
	q := c.register("*", flagChannel|flagBackward|unknown)
	c.status("a query with unknown flags", q.Return, 0)
	seek := answered(c.QuerySeek(c.ctx, &evt.QuerySeekRequest{LogQuery: q.Handle, Pos: 1, Flags: seekFirst | unknown}))
	c.status("a seek with unknown flags", seek.Return, 0)
	c.equal("the records after it", c.records(q.Handle, 9), "[2 1]")
	for _, flags := range []uint32{0, flagChannel | unknown} {
		c.status(fmt.Sprintf("a log with the flags %#x", flags), answered(c.OpenLog(c.ctx, &evt.OpenLogRequest{Channel: "System", Flags: flags})).Return, 0)
	}

	const partlyInvalid = `<QueryList><Query><Select Path="Test/Operational">*[last()]</Select><Select>*</Select></Query></QueryList>`
	c.status("an invalid part", c.register(partlyInvalid, flagChannel).Return, errInvalidQuery)
	c.status("nothing but an invalid part", c.register("*[last()]", flagChannel|flagTolerate).Return, errInvalidQuery)
	q = c.register(partlyInvalid, flagChannel|flagTolerate)
	c.status("a tolerated part", q.Return, 0)
	c.status("its channel", q.QueryChannelInfo[0].Status, errInvalidQuery)
	c.status("the other channel", q.QueryChannelInfo[1].Status, 0)
	c.equal("the records of that", c.records(q.Handle, 9), "[1 2 9]")
}

// Windows gives attributes the optional substitution, and some clients read no other.
func TestSubstitutionOfAttributes(t *testing.T) {
	p, events := sample()
	root := p.element(&events[0])
	document := appendBinXML(nil, &root)
	for _, name := range []string{"Guid", "SystemTime"} {
		_, rest, found := strings.Cut(string(document), string(appendUTF16(nil, name+"\x00")))
		if !found || rest[0] != 0x0e {
			t.Errorf("the name %s is followed by %.1x", name, rest)
		}
	}
}

// A handle does not keep the access that its account has lost, but it can be closed.
func TestAccessIsCheckedInEachCall(t *testing.T) {
	c := connectToSample(t)
	q := c.register("*", flagChannel|flagForward).Handle
	log := answered(c.OpenLog(c.ctx, &evt.OpenLogRequest{Channel: "System", Flags: flagChannel})).Handle
	c.denied.Store(true)
	c.equal("statuses", []uint32{
		answered(c.QueryNext(c.ctx, &evt.QueryNextRequest{LogQuery: q, RequestedRecordsLength: 1})).Return,
		answered(c.GetLogFileInfo(c.ctx, &evt.GetLogFileInfoRequest{Log: log, PropertyValueBufferSize: 16})).Return,
		answered(c.GetChannelList(c.ctx, &evt.GetChannelListRequest{})).Return,
		answered(c.GetPublisherMetadata(c.ctx, &evt.GetPublisherMetadataRequest{})).Return,
		answered(c.Close(c.ctx, &evt.CloseRequest{Handle: q.ContextHandle()})).Return,
		answered(c.Close(c.ctx, &evt.CloseRequest{Handle: q.ContextHandle()})).Return,
	}, "[5 5 5 5 0 87]")
}

func TestQueriesAreBounded(t *testing.T) {
	c := connectToSample(t)
	request := &evt.RegisterLogQueryRequest{Path: "System", Query: "*", Flags: flagChannel}
	var last *evt.RegisterLogQueryResponse
	for range maxQueriesPerAccount {
		last = answered(c.RegisterLogQuery(c.ctx, request))
	}
	c.status("the last query of an account", last.Return, 0)
	c.status("one more", answered(c.RegisterLogQuery(c.ctx, request)).Return, errOutOfMemory)
	answered(c.Close(c.ctx, &evt.CloseRequest{Handle: last.Handle.ContextHandle()}))
	c.status("after a close", answered(c.RegisterLogQuery(c.ctx, request)).Return, 0)

	var quota queryQuota
	for i := range maxQueries + 1 {
		if _, err := quota.take(fmt.Sprint(i)); (err == nil) != (i < maxQueries) {
			t.Fatalf("query %d of all accounts: %v", i+1, err)
		}
	}
}

// values returns the variants that are not null, each after its index.
func values(list *evt.VariantList) string {
	var texts []string
	for i, v := range list.Properties {
		value := v.Variant.GetValue()
		switch array := value.(type) {
		case *evt.StringArray:
			value = array.Array
		case *evt.Uint32Array:
			value = fmt.Sprintf("%x", array.Array)
		}
		if v.Type != evt.VariantTypeNull {
			texts = append(texts, fmt.Sprint(i, "=", value))
		}
	}
	return fmt.Sprintf("%d: %s", list.Count, strings.Join(texts, " "))
}

func TestChannels(t *testing.T) {
	c := connectToSample(t)
	c.equal("channels", answered(c.GetChannelList(c.ctx, &evt.GetChannelListRequest{})).ChannelPaths, "[System Test/Operational]")
	config := answered(c.GetChannelConfig(c.ctx, &evt.GetChannelConfigRequest{ChannelPath: "test/operational"}))
	c.equal("configuration", values(config.Properties), "21: 0=true 1=1 2=1 3=Test 4=false 5= 6=false 7=false 8=0 9= 10=5 "+
		"11=18446744073709551615 12=00000000-0000-0000-0000-000000000000 13=0 14=0 15=0 16=0 17=0 18=0 19=[Test] 20=0")
	c.status("an unknown channel", answered(c.GetChannelConfig(c.ctx, &evt.GetChannelConfigRequest{ChannelPath: "x"})).Return, errChannelNotFound)

	log := answered(c.OpenLog(c.ctx, &evt.OpenLogRequest{Channel: "System", Flags: flagChannel})).Handle
	info := func(property, size uint32) *evt.GetLogFileInfoResponse {
		return answered(c.GetLogFileInfo(c.ctx, &evt.GetLogFileInfoRequest{Log: log, PropertyID: property, PropertyValueBufferSize: size}))
	}
	c.equal("records", hex.EncodeToString(info(5, 16).PropertyValueBuffer), "0300000000000000"+"00000000"+"0a000000")
	c.equal("oldest record", info(6, 17).PropertyValueBuffer[0], 1)
	written := info(2, 16).PropertyValueBuffer
	at := dtyp.Filetime{LowDateTime: binary.LittleEndian.Uint32(written), HighDateTime: binary.LittleEndian.Uint32(written[4:])}
	c.equal("last write", at.AsTime().UTC().Format(time.RFC3339), "2026-01-02T12:00:00Z")
	c.equal("a short buffer", []uint32{info(5, 3).Return, info(5, 3).PropertyValueBufferLength}, "[122 16]")
	c.status("an unknown property", info(8, 16).Return, win32.ErrInvalidParameter)
}

func (c *client) publisher(name string) *evt.GetPublisherMetadataResponse {
	return answered(c.GetPublisherMetadata(c.ctx, &evt.GetPublisherMetadataRequest{PublisherID: name, Locale: 1033}))
}

func TestPublisher(t *testing.T) {
	c := connectToSample(t)
	c.equal("publishers", answered(c.GetPublisherList(c.ctx, &evt.GetPublisherListRequest{})).PublisherIDs, "[Test]")
	c.status("an unknown publisher", c.publisher("x").Return, win32.ErrInvalidParameter)
	c.status("the default publisher", c.publisher("").Return, 0)
	p := c.publisher("test")
	c.equal("metadata", values(p.PublisherMetadataProperties),
		"29: 0=01020304-0506-0708-090a-0b0c0d0e0f10 7=[System Test/Operational] 8=[0 1] 9=[8 10] 10=[1 0] 11=[90000108 90000110]")
	for property, want := range map[uint32]string{
		propertyTasks: "29: ", propertyMessageID: "29: 5=2415919104", 3: "0: ",
		propertyLevels: "29: 13=[win:Critical win:Error win:Warning win:Informational win:Verbose] 14=[1 2 3 4 5] " +
			"15=[50000001 50000002 50000003 50000004 50000005]",
	} {
		r := answered(c.GetPublisherResourceMetadata(c.ctx, &evt.GetPublisherResourceMetadataRequest{Handle: p.PublisherMetadata, PropertyID: property}))
		c.equal(fmt.Sprint("property ", property), values(r.PublisherMetadataProperties), want)
	}
	enum := answered(c.GetEventMetadataEnum(c.ctx, &evt.GetEventMetadataEnumRequest{PublisherMetadata: p.PublisherMetadata}))
	next := func() *evt.GetNextEventMetadataResponse {
		return answered(c.GetNextEventMetadata(c.ctx, &evt.GetNextEventMetadataRequest{EventMetadataEnum: enum.EventMetadataEnum, RequestedLength: 2}))
	}
	c.equal("the second event", values(next().EventMetadataInstances[1]), "9: 0=1135 1=0 2=8 3=1 4=0 5=0 6=9223372036854775808 7=2952791151 "+
		`8=<template xmlns="http://schemas.microsoft.com/win/2004/08/events"><data name="Node" inType="win:UnicodeString" outType="xs:string"/></template>`)
	c.equal("the last batch", next().ReturnedLength, 1)
	c.status("the end", next().Return, errNoData)
}

func variantOf(kind evt.VariantType, arm evt.Variant_Variant) *evt.Variant {
	return &evt.Variant{Type: kind, Variant: &arm}
}

func textVariant(text string) *evt.Variant {
	return variantOf(evt.VariantTypeString, evt.Variant_Variant{Value: &evt.Variant_StringValue{StringValue: text}})
}

func (c *client) text(data []byte) string {
	c.t.Helper()
	text, err := utf16le.Decode(data)
	c.must(err)
	return strings.TrimRight(text, "\x00")
}

func TestMessages(t *testing.T) {
	event, _ := binary.Append(nil, binary.LittleEndian, descriptor{ID: 1069, Level: 2})
	c := connectToSample(t)
	p := c.publisher("Test").PublisherMetadata
	render := func(flags, id, size uint32, list ...*evt.Variant) *evt.MessageRenderResponse {
		return answered(c.MessageRender(c.ctx, &evt.MessageRenderRequest{
			PublisherConfigObject: p, EventID: event, MessageID: id, Values: &evt.VariantList{Properties: list}, Flags: flags, MaxSizeString: size,
		}))
	}
	for flags, want := range map[uint32]string{
		formatEvent: "%2 in %2 has failed", formatLevel: "Error", formatTask: "None", formatOpcode: "Info", formatKeyword: "",
		formatChannel: "System", formatProvider: "Test", formatID: "%2 is lost",
	} {
		r := render(flags, eventMessages+1135, 100, textVariant("%2"))
		c.status(fmt.Sprint("format ", flags), r.Return, 0)
		c.equal(fmt.Sprint("format ", flags), c.text(r.String), want)
	}
	for want, arm := range receivedVariants() {
		c.equal("a value", c.text(render(formatEvent, 0, 200, arm, textVariant("Web")).String), want+" in Web has failed")
	}
	short := render(formatLevel, 0, 11)
	c.equal("a short buffer", []uint32{short.Return, short.ActualSizeString, short.NeededSizeString}, "[122 0 12]")
	c.status("an unknown message", render(formatID, 7, 100).Return, errMessageIDNotFound)
	c.status("an unknown format", render(9, 0, 100).Return, win32.ErrInvalidParameter)

	byDefault := func(flags uint32) *evt.MessageRenderDefaultResponse {
		return answered(c.MessageRenderDefault(c.ctx, &evt.MessageRenderDefaultRequest{EventID: event, Flags: flags, MaxSizeString: 100}))
	}
	c.equal("a default level", c.text(byDefault(formatLevel).String), "Error")
	c.status("a default channel", byDefault(formatChannel).Return, win32.ErrInvalidParameter)
}

// receivedVariants returns a variant of each type by its text.
func receivedVariants() map[string]*evt.Variant {
	type arm = evt.Variant_Variant
	const guidText = "{00000001-0002-0003-0405-060708090A0B}"
	guid := &dtyp.GUID{Data1: 1, Data2: 2, Data3: 3, Data4: []byte{4, 5, 6, 7, 8, 9, 10, 11}}
	return map[string]*evt.Variant{
		"":           variantOf(evt.VariantTypeNull, arm{Value: &evt.Variant_NullValue{}}),
		"true":       variantOf(evt.VariantTypeBoolean, arm{Value: &evt.Variant_BooleanValue{BooleanValue: true}}),
		"32":         variantOf(evt.VariantTypeUint32, arm{Value: &evt.Variant_Uint32Value{Uint32Value: 32}}),
		"4294967296": variantOf(evt.VariantTypeUint64, arm{Value: &evt.Variant_Uint64Value{Uint64Value: 1 << 32}}),
		"téxt":       textVariant("téxt"),
		guidText:     variantOf(evt.VariantTypeGUID, arm{Value: &evt.Variant_GUIDValue{GUIDValue: guid}}),

		"false, true": variantOf(evt.VariantTypeBooleanArray, arm{Value: &evt.Variant_BooleanArray{BooleanArray: &evt.BooleanArray{Array: []bool{false, true}}}}),
		"1, 2":        variantOf(evt.VariantTypeUint32Array, arm{Value: &evt.Variant_Uint32Array{Uint32Array: &evt.Uint32Array{Array: []uint32{1, 2}}}}),
		"3, 4":        variantOf(evt.VariantTypeUint64Array, arm{Value: &evt.Variant_Uint64Array{Uint64Array: &evt.Uint64Array{Array: []uint64{3, 4}}}}),
		"a, b":        variantOf(evt.VariantTypeStringArray, arm{Value: &evt.Variant_StringArray{StringArray: &evt.StringArray{Array: []string{"a", "b"}}}}),

		guidText + ", " + guidText: variantOf(evt.VariantTypeGUIDArray, arm{Value: &evt.Variant_GUIDArray{GUIDArray: &evt.GUIDArray{Array: []*dtyp.GUID{guid, guid}}}}),
	}
}

// These bytes follow from the IDL and [C706] alone, so they do not depend on go-msrpc.
func TestLayoutOfVariants(t *testing.T) {
	const want = `03000000 00000200 03000000 00000000
		01000000 00000000 01000000 01000000
		07000000 00000000 07000000 01000000 04000200 00000000
		03000000 00000000 03000000 00000000 0900000000000000
		01000000 05000000`
	got, err := encode(nil, ndr.Format{}, &variantsOut{variants{true, []uint32{5}, uint64(9)}})
	if err != nil || hex.EncodeToString(got) != strings.Join(strings.Fields(want), "") {
		t.Errorf("%x, %v", got, err)
	}
}

func TestTextBeyondASCII(t *testing.T) {
	const text = "Größe 𝄞"
	stub, _ := encode(nil, ndr.Format{}, &variantsOut{variants{text}})
	if got := newReader(stub, ndr.Format{}, 0).variantTexts(); !slices.Equal(got, []string{text}) {
		t.Errorf("got %q", got)
	}
}

// FuzzCall sends any stub to any method. A zero handle at its start is replaced with a publisher's.
func FuzzCall(f *testing.F) {
	w := new(writer)
	w.uint32(16)
	w.count(16)
	w.block(make([]byte, 16))
	w.uint32(levelMessages)
	(&variantsOut{variants{"a", true, uint64(1), []string{"b"}, []uint32{2}}}).encode(w)
	w.uint32(formatID)
	w.uint32(100)
	f.Add(uint8(10), false, w.b)
	for opnum := range methods() {
		f.Add(uint8(opnum), false, make([]byte, 48))
	}
	p, events := sample()
	iface := New(Config{Provider: p, Open: func(*msrpc.Call, string) (Source, error) { return listSource(events), nil }})
	f.Fuzz(func(t *testing.T, opnum uint8, bigEndian bool, stub []byte) {
		call := &msrpc.Call{Opnum: uint16(opnum), Stub: stub, Interface: iface, Identity: &auth.Identity{}, Assoc: new(msrpc.Assoc)}
		defer call.Assoc.Close()
		call.Format = ndr.Format{BigEndian: bigEndian}
		if h, _ := call.Assoc.NewHandle(iface, p, nil); slices.Equal(stub[:min(len(stub), len(h))], make([]byte, len(h))) {
			call.Stub = append(h[:], stub[len(h):]...)
		}
		if err := iface.Handler.Serve(call); err != nil && !errors.As(err, new(msrpc.Fault)) {
			t.Error(err)
		}
	})
}
