package even6

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// sample returns a provider and its events, one an hour until noon. Record 5 is in the channel
// Test/Operational, and the records 1, 2 and 9 are in System.
func sample() (*Provider, []Event) {
	system := &Channel{Name: "System", ID: 8, Keyword: 1 << 63, System: true}
	own := &Channel{Name: "Test/Operational", ID: 16, Keyword: 1 << 62}
	failed := &Definition{ID: 1069, Channel: system, Level: Error, Fields: []string{"Resource", "Group"}, Message: "%1 in %2 has failed"}
	lost := &Definition{ID: 1135, Channel: system, Level: Critical, Fields: []string{"Node"}, Message: "%1 is lost"}
	moved := &Definition{ID: 1641, Channel: own, Level: Information, Fields: []string{"Group"}, Message: "%1 has moved"}
	p := &Provider{
		Name: "Test", GUID: *uuid.MustParse("01020304-0506-0708-090a-0b0c0d0e0f10"),
		Channels: []*Channel{system, own}, Definitions: []*Definition{failed, lost, moved},
	}
	return p, []Event{
		{failed, 1, noon.Add(-3 * time.Hour), "N1", []string{"Größe <𝄞>", "Web"}},
		{lost, 2, noon.Add(-2 * time.Hour), "N1", []string{"N2"}},
		{moved, 5, noon.Add(-time.Hour), "N1", []string{"Web"}},
		{failed, 9, noon.Add(700 * time.Microsecond), "N2", []string{"Web", "Bob's"}},
	}
}

// selecting returns a QueryList of one filter.
func selecting(channel, xpath string) string {
	return fmt.Sprintf(`<QueryList><Query Id="0" Path="%[1]s"><Select Path="%[1]s">%s</Select></Query></QueryList>`, channel, xpath)
}

// filters holds queries of the channel System, in the forms of Windows' tools, and their records.
func filters() map[string][]uint64 {
	return map[string][]uint64{
		"":  {1, 2, 9},
		"*": {1, 2, 9},

		// Get-WinEvent -FilterHashtable
		selecting("system", `*[System/Provider[@Name='other' or @Name='test'] and ((System/EventID=1135) or (System/EventID=7))]`): {2},
		selecting("test/operational", `*[(System/Level=4)]`):                                                                       {5},
		selecting("system", `*[(System/TimeCreated[@SystemTime&gt;='2026-01-02T10:00:00.000Z' and
			@SystemTime&lt;='2026-01-02T12:00:00.000Z'])]`): {2, 9},
		selecting("system", `*[((EventData[Data[@Name='Group']='Web']) or (UserData/*/Group='Web'))]`): {1},
		selecting("system", `*[(EventData/Data='Web')]`):                                               {1, 9},
		selecting("system", `*[System[band(Keywords,-9223372036854775808)]]`):                          {1, 2, 9},
		selecting("system", `*[(System/Security[@UserID='S-1-5-18'])]`):                                nil,

		// Event Viewer
		selecting("System", `*[System[Provider[@Name='Test'] and (Level=1  or Level=3) and ( (EventID &gt;= 1000 and EventID &lt;= 1200) )]]`): {2},
		selecting("System", `*[System[TimeCreated[timediff(@SystemTime) &lt;= 7200000]]]`):                                                     {2, 9},
		selecting("System", `*[System[(Computer='n2') and Task = 0]]`):                                                                         {9},
		"\ufeff<?xml version=\"1.0\" encoding=\"UTF-16\"?>\r\n<QueryList>\r\n  <Query Path=\"System\">\r\n<Select>*</Select>\r\n" +
			`<Select Path="Test/Operational">*</Select><Suppress>*[System[(EventID=1069)]]</Suppress></Query></QueryList>`: {2, 5},

		// -FilterXPath and wevtutil
		`Event/System/EventID=1135`:                                            {2},
		`Event[System[EventRecordID > 1 and EventID != 1135]]`:                 {9},
		`*[System[Level=1 or Level=2 and EventRecordID<0x9]]`:                  {1, 2},
		`*[System/Level=1] or *[EventData[Data[@Name="Group"]="Bob's"]]`:       {2, 9},
		`*[EventData[Data[@Name='Resource'] and (Data='GRÖßE <𝄞>')]]`:          {1},
		`*[System[Provider[@Guid='{01020304-0506-0708-090A-0B0C0D0E0F10}']]]`:  {1, 2, 9},
		`*[System[band(Keywords,4611686018427387904)]]`:                        nil,
		`*[System[EventID='x' or Computer>'A' or TimeCreated/@SystemTime!=5]]`: nil,

		// The rest of [MS-EVEN6] 2.2.15
		`*[EventData[Data[position()=2]='Web']]`:       {1},
		`*[EventData[Data[1]='Web']]`:                  {9},
		`*[EventData[Data[position()>1]]]`:             {1, 9},
		`*[EventData[Data[@Name='Group'][1]="Bob's"]]`: {9},
		`*[EventData[Data[1][@Name='Group']]]`:         nil,
		`*[position()=1]`:                              {1, 2, 9},
		`*[System[TimeCreated[timediff(@SystemTime, '2026-01-02T10:00:00.000Z') >= 0]]]`:         {1, 2},
		`*[System[TimeCreated[timediff('2026-01-02T10:00:00Z', @SystemTime) = 7200000]]]`:        {9},
		`*[System[TimeCreated[timediff('1601-01-01T00:00:00Z', @SystemTime) > 13000000000000]]]`: {1, 2, 9},
		`*[timediff('2026-01-02T11:00:00Z') = 3600000 and System/Level=1]`:                       {2},
		`*[System[timediff(Level, 5) != 0]]`:                                                     nil,
		`*['2026-01-02T10:00:00Z' < '2026-01-02T11:00:00Z' and System/Level=1]`:                  {2},
		`*[System[2 > Level and .5 < Level]]`:                                                    {2},
		`*[System[band(2, Level)]]`:                                                              {1, 9},
		`*[System[band(Level, 2) = 'false' or (Level=3) = 1]]`:                                   {2},
		`*[EventData[Data[text()='N2']]]`:                                                        {2},
		`*[System/Security/text()]`:                                                              nil,
		`child::Event[child::EventData/Data[attribute::Name='Node']]`:                            {2},
		`*[EventData/Data/@*='Node']`:                                                            {2},
		`*[System[Execution[@ProcessID=4] or Level=1]]`:                                          {2},
		`*[1=1 and 'a' and System/Level=1 or 0 or 2<1]`:                                          {2},
	}
}

func TestFilters(t *testing.T) {
	p, events := sample()
	for text, want := range filters() {
		f, err := compile("System", text, noon)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		var got []uint64
		for _, e := range events {
			if f.matches(p, &e) != nil {
				got = append(got, e.Record)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

// refusedFilters holds queries and a part of their errors.
func refusedFilters() map[string]string {
	nested := func(n int) string { return strings.Repeat("(", n) + "*" + strings.Repeat(")", n) }
	return map[string]string{
		`*[System[contains(Computer,'N')]]`:      "unsupported contains",
		`//Event`:                                "unsupported /",
		`*[System/Level=1`:                       "unexpected end",
		`*[System/Level=1]]`:                     "unsupported ]",
		`*[System/Level=1x]`:                     "invalid number",
		`*[System/Computer='N]`:                  "unclosed string",
		`*[System/Level=System/Task]`:            "a comparison without a value",
		`*[System[band(Level)]]`:                 "unsupported )",
		`*[timediff(System,1,2)]`:                "unsupported ,",
		`*[last()=1]`:                            "unsupported last",
		`*[parent::Event]`:                       "unsupported parent",
		`*[System 'secret']`:                     "unexpected value",
		strings.Repeat("band(", maxNesting+1):    "levels of brackets",
		`<Query><Select>*</Select></Query>`:      "no QueryList",
		`<QueryList><Query>`:                     "no QueryList",
		`<QueryList/>`:                           "without Select",
		selecting("System", "*") + "<More/>":     "no QueryList",
		selecting("System", "*<b/>"):             "inside Select",
		nested(maxNesting + 1):                   "levels of brackets",
		"*" + strings.Repeat(" or *", maxTokens): "names, values and symbols",
		strings.Repeat(" ", maxQueryBytes+1):     "bytes",

		`<QueryList><Query><Sort/></Query></QueryList>`:      "other elements",
		`<QueryList><Query Id="x"/></QueryList>`:             "32-bit number",
		`<QueryList><Query Target="Container"/></QueryList>`: "Target",

		"<QueryList><Query>" + strings.Repeat("<Select/>", maxSelectors+1) + "</Query></QueryList>": "Select and Suppress elements",
	}
}

func TestRefusedFilters(t *testing.T) {
	for text, want := range refusedFilters() {
		if _, err := compile("System", text, noon); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: error %.200v, want %q", text, err, want)
		}
	}
}

func FuzzQuery(f *testing.F) {
	for text := range filters() {
		f.Add(text)
	}
	for text := range refusedFilters() {
		f.Add(text[:min(len(text), 200)])
	}
	f.Add(`<BookmarkList><Bookmark Channel="System" RecordId="2" IsCurrent="true"/></BookmarkList>`)
	p, events := sample()
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = (&filter{paths: []string{"System"}}).bookmarked(text)
		compiled, _ := compile("System", text, noon)
		if compiled == nil {
			return
		}
		q := &query{filter: compiled, last: make([]uint64, len(compiled.paths))}
		for _, e := range events {
			if q.matches(p, &e) != nil && len(q.resultSet(p, &e)) > maxPayload {
				t.Error("an event does not fit into a response")
			}
		}
	})
}
