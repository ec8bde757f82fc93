package client

import (
	_ "embed"
	"encoding/csv"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/opnums/proplist"
)

// words maps a lower-case property name to the symbolic names of its numeric values.
var words = map[string][]struct {
	word  string
	value uint64
}{
	"priority":         {{"none", 0}, {"low", 1000}, {"medium", 2000}, {"high", 3000}},
	"autofailbacktype": {{"prevent", 0}, {"allow", 1}},
	"restartaction":    {{"never", 0}, {"restart", 1}, {"failover", 2}},
	"role":             {{"none", 0}, {"cluster", 1}, {"clients", 2}, {"both", 3}},
}

// switches are the words for 0 and 1, which every numeric property accepts.
var switches = map[string]uint64{"off": 0, "no": 0, "false": 0, "on": 1, "yes": 1, "true": 1}

// maxWords maps a lower-case property name to the meaning of its highest value, 0xFFFFFFFF.
var maxWords = map[string]string{
	"defaultowner": "default", "failbackwindowstart": "default", "failbackwindowend": "default", "failoverthreshold": "default",
	"isalivepollinterval": "default", "looksalivepollinterval": "default", "nodedraintarget": "none", "retryperiodonfailure": "never",
	"pendingtimeout": "unlimited", "restartperiod": "unlimited", "restartthreshold": "unlimited", "maxusers": "unlimited",
}

// Word returns the symbolic name of the property's value, such as "high", or "" if it has none.
// SetText accepts the name.
func (p *Property) Word() string {
	if p.Syntax != proplist.SyntaxDWord || len(p.Data) != 4 {
		return ""
	}
	name, n := strings.ToLower(p.Name), number(p.Data)
	if n == math.MaxUint32 {
		return maxWords[name]
	}
	for _, w := range words[name] {
		if w.value == n && !p.Private {
			return w.word
		}
	}
	return ""
}

// Value returns the value as a Go value: a uint64 or int64 for a number, a []string for a list, and
// the result of Text for all else.
func (p *Property) Value() any {
	k := kindOf(p.Syntax)
	switch {
	case k == nil || len(p.Data) < k.size:
	case k.form == formNumber:
		return number(p.Data[:k.size])
	case k.form == formSigned:
		return int64(int32(number(p.Data[:k.size])))
	case k.form == formList:
		return append([]string{}, texts(p.Data)...)
	}
	return p.Text()
}

// word returns the number that a symbolic name stands for.
func (p *Property) word(s string) (uint64, bool) {
	s = strings.ToLower(s)
	for _, w := range words[strings.ToLower(p.Name)] {
		if w.word == s {
			return w.value, true
		}
	}
	if s != "" && maxWords[strings.ToLower(p.Name)] == s {
		return math.MaxUint32, true
	}
	n, ok := switches[s]
	return n, ok
}

// Words lists the symbolic names that SetText accepts for the property, with their values.
func (p *Property) Words() string {
	var list []string
	for _, w := range words[strings.ToLower(p.Name)] {
		list = append(list, fmt.Sprintf("%s=%d", w.word, w.value))
	}
	return strings.Join(list, " ")
}

func (p *Property) takes(k *kind) string {
	s := fmt.Sprintf("a number of up to %d bits, such as 60 or 0x3c", 8*k.size)
	if w := p.Words(); w != "" {
		s += ", or a word: " + w
	}
	if k.form == formTime {
		s = "a time, such as 2006-01-02T15:04:05Z"
	}
	return s
}

// parseTime parses the output of fileTime.
func parseTime(s string) (uint64, bool) {
	if s == "never" {
		return 0, true
	}
	t, err := time.Parse(time.RFC3339, s)
	const epoch = 116444736000000000
	return uint64(t.UnixNano()/100 + epoch), err == nil
}

// joinList joins parts with commas. It quotes a part that contains a comma, a quote, a line break
// or surrounding space.
func joinList(parts []string) string {
	quoted := make([]string, len(parts))
	for i, s := range parts {
		if strings.ContainsAny(s, "\",\n\r") || s != strings.TrimSpace(s) {
			s = `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
		}
		quoted[i] = s
	}
	return strings.Join(quoted, ",")
}

// splitList parses the output of joinList.
func splitList(s string) ([]string, error) {
	if s == "" {
		return nil, nil
	}
	r := csv.NewReader(strings.NewReader(s))
	r.FieldsPerRecord = -1
	parts, err := r.Read()
	if err != nil {
		return nil, err
	}
	if rest, _ := r.Read(); rest != nil {
		return nil, fmt.Errorf("more than one line")
	}
	return slices.DeleteFunc(parts, func(p string) bool { return p == "" }), nil
}

// meaningsText describes properties. Each line holds a class, a property name and a description.
//
//go:embed meanings.txt
var meaningsText string

var meanings = sync.OnceValue(func() map[[2]string]string {
	m := map[[2]string]string{}
	for line := range strings.Lines(meaningsText) {
		class, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, text, _ := strings.Cut(rest, " ")
		m[[2]string{class, strings.ToLower(name)}] = text
	}
	return m
})

// Meaning returns a short description of a property, or "" if there is none.
func Meaning(class *Class, name string) string {
	return meanings()[[2]string{class.Noun, strings.ToLower(name)}]
}
