package proptable

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// The marks with which the meaning of a property without an effect starts.
const (
	markStored  = "stored only"
	markIgnored = "ignored" // the value is not even read back
)

// Lookup returns the row of a property of one object, or an empty one. resourceType is the type of
// a resource, or the name of a type, whose private properties are defaults for its resources. The
// caller must not change the row.
func Lookup(noun, resourceType, name string, private bool) *Row {
	switch {
	case !private:
		resourceType = ""
	case noun == "type":
		noun = "resource"
	case resourceType == "":
		resourceType = Private
	}
	rows := embedded().byName[strings.ToLower(name)]
	for i := range rows {
		if rows[i].Noun() == noun && strings.EqualFold(rows[i].Type, resourceType) {
			return &rows[i]
		}
	}
	return &Row{}
}

// Warning returns what to tell a user who gives the property a value, or "" if that has an effect.
func (r *Row) Warning() string {
	if r.NoEffect == "" {
		return ""
	}
	return r.Name + " has no effect: " + r.NoEffect
}

// Warnings returns the warnings for writable properties of one object, whether common or private.
func Warnings(noun, resourceType string, names []string) (list []string) {
	for _, name := range names {
		r := Lookup(noun, resourceType, name, false)
		if r.Name == "" || r.Mode == ReadOnly {
			r = Lookup(noun, resourceType, name, true)
		}
		if warning := r.Warning(); warning != "" && !slices.Contains(list, warning) {
			list = append(list, warning)
		}
	}
	return list
}

// MayLackEffect reports whether any class or type has a property of that name without an effect.
func MayLackEffect(name string) bool {
	return slices.ContainsFunc(embedded().byName[strings.ToLower(name)], func(r Row) bool { return r.NoEffect != "" })
}

// refusal holds the values of a DWORD that tell clients of a function that clusd lacks. The default
// of such a property does what the values did in the versions that accepted them.
type refusal struct {
	values []uint32 // nil: all but 0
}

// refusals is keyed by class, type and name.
var refusals = map[[3]string]refusal{
	{"cluster", "", "S2DEnabled"}:                     {},
	{"cluster", "", "FailoverMoveMigrationType"}:      {values: []uint32{1, 2, 3}}, // quick, live, either
	{"resource", "File Share", "IsDfsRoot"}:           {},
	{"resource", "Virtual Machine", "MigrationState"}: {},
}

// Refusal returns why the property cannot be given a value, or "" if it can.
func (r *Row) Refusal(data []byte) string {
	rule, found := refusals[[3]string{r.Class, r.Type, r.Name}]
	if !found || len(data) != r.Syntax.Size() {
		return ""
	}
	if n := binary.LittleEndian.Uint32(data); rule.values == nil && n != 0 || slices.Contains(rule.values, n) {
		return r.NoEffect
	}
	return ""
}

// Refused names the values that have a Refusal, or returns "".
func (r *Row) Refused() string {
	rule, found := refusals[[3]string{r.Class, r.Type, r.Name}]
	if found && rule.values == nil {
		return "all but 0"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(rule.values), "[]"), " ", ", ")
}
