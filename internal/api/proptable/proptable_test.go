package proptable

import (
	"slices"
	"strings"
	"testing"
)

func TestLookups(t *testing.T) {
	if r := Find("group", "cleanstoptime"); r.Type != Private || r.Unit != "ms" || r.Max != 600_000 || r.Meaning == "" {
		t.Errorf("CleanStopTime is %+v", r)
	}
	if r := Find("type", "PendingTimeout"); r.Class != "resourcetype" || r.Number != 180_000 {
		t.Errorf("PendingTimeout of types is %+v", r)
	}
	if r := Find("node", "Priority"); r.Name != "" {
		t.Errorf("nodes have %+v", r)
	}
	if got := Words("autofailbacktype", false); !slices.Equal(got, []Word{{"prevent", 0}, {"allow", 1}}) {
		t.Errorf("AutoFailbackType has the words %v", got)
	}
	if Words("Priority", true) != nil || Words("MaxUsers", true) == nil {
		t.Error("a private property must have the words of private rows only")
	}
}

// A slip in a new row is refused with the name of the property.
func TestInvalidRows(t *testing.T) {
	for _, row := range []string{
		"group,,Priority,DWORD,n,,,0,,,,",
		"group,private,Priority,DWORD,n,,,0,,,top=1,",
		"group,,New,INT,n,,,0,,,,",
		"group,,New,DWORD,no,,,0,,,,",
		"group,,New,DWORD,n,-1,,0,,,,",
		"group,,New,DWORD,n,,1e3,0,,,,",
		"group,,New,DWORD,n,,,,,,,",
		"group,,New,DWORD,n,,,4294967296,,,,",
		"group,,New,DWORD,n,,,0,v9,,,",
		"group,,New,DWORD,n,,,0,,sec,,",
		"group,,New,DWORD,n,,,0,,,on,",
	} {
		if _, err := parse(CSV + row); err == nil || !strings.Contains(err.Error(), strings.Split(row, ",")[2]) {
			t.Errorf("%s: %v", row, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(",,,,,,,,,,,\ngroup,private,New,DWORD,n,1,2,1,9,s,on=1,text\n")
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := parse(text); (got == nil) == (err == nil) {
			t.Errorf("got %v and %v", got, err)
		}
	})
}
