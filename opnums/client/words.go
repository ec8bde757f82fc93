package client

import (
	"encoding/csv"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/proptable"
	"clusd/opnums/proplist"
)

// switches are the words for 0 and 1, which every numeric property accepts.
var switches = map[string]uint64{"off": 0, "no": 0, "false": 0, "on": 1, "yes": 1, "true": 1}

// Word returns the symbolic name of the property's value, such as "high", or "" if it has none.
// SetText accepts the name.
func (p *Property) Word() string {
	if p.Syntax != proplist.SyntaxDWord || len(p.Data) != 4 {
		return ""
	}
	for _, w := range proptable.Words(p.Name, p.Private) {
		if w.Value == number(p.Data) {
			return w.Name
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
	for _, w := range proptable.Words(p.Name, p.Private) {
		if w.Name == s {
			return w.Value, true
		}
	}
	n, ok := switches[s]
	return n, ok
}

// Words lists the symbolic names that SetText accepts for the property, with their values. It
// omits the name of 0xFFFFFFFF.
func (p *Property) Words() string {
	var list []string
	for _, w := range proptable.Words(p.Name, p.Private) {
		if w.Value != math.MaxUint32 {
			list = append(list, fmt.Sprintf("%s=%d", w.Name, w.Value))
		}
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

// Meaning returns a short description of a property, or "" if there is none.
func Meaning(class *Class, name string) string {
	return proptable.Find(class.Noun, name).Meaning
}
