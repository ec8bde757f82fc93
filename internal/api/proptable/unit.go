package proptable

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"clusd/internal/text/duration"
)

// Unit is the unit of a number that is a length of time. The zero Unit is that of other numbers.
type Unit struct {
	Symbol string // as in the column unit
	Plural string
	Size   time.Duration
}

// units is keyed by symbol.
var units = map[string]Unit{
	"ms":  {"ms", "milliseconds", time.Millisecond},
	"s":   {"s", "seconds", time.Second},
	"min": {"min", "minutes", time.Minute},
	"h":   {"h", "hours", time.Hour},
	"d":   {"d", "days", duration.Day},
}

// handlerUnits has the units of the private properties that only the handlers of their types
// define, by lower-case name. A row would make the server ignore the handler's definition.
var handlerUnits = map[string]string{
	"comparedays":         "d",
	"dampening":           "ms",
	"fencetimeout":        "ms",
	"ocf_demote_timeout":  "ms",
	"ocf_monitor_timeout": "ms",
	"ocf_notify_timeout":  "ms",
	"ocf_promote_timeout": "ms",
	"ocf_reload_timeout":  "ms",
	"ocf_start_timeout":   "ms",
	"ocf_stop_timeout":    "ms",
}

// UnitOf returns the unit of a common or private property. As with Words, rows with the same name
// have the same unit.
func UnitOf(name string, private bool) Unit { return units[timeRow(name, private).Unit] }

// timeRow returns the first row of a property that is a time, or an empty one.
func timeRow(name string, private bool) *Row {
	folded := strings.ToLower(name)
	rows := embedded().byName[folded]
	for i := range rows {
		if rows[i].Unit != "" && (rows[i].Type != "" || !private) {
			return &rows[i]
		}
	}
	return &Row{Unit: handlerUnits[folded]}
}

// Parse converts a time such as 5m into a DWORD of the unit. The error is a clause that follows the
// name of the property or flag.
func (u Unit) Parse(text string) (uint32, error) {
	d, err := duration.Parse(text)
	switch {
	case err != nil || d < 0:
		return 0, fmt.Errorf("takes a time such as %s, or a number of %s", duration.Examples, u.Plural)
	case d%u.Size != 0:
		return 0, fmt.Errorf("takes a whole number of %s", u.Plural)
	case d/u.Size > math.MaxUint32:
		return 0, fmt.Errorf("takes at most %s", u.Describe(math.MaxUint32))
	}
	return uint32(d / u.Size), nil
}

// Describe returns a number with the unit, and in larger units if it has any: "180000 ms (3m)".
func (u Unit) Describe(n uint64) string {
	text := fmt.Sprintf("%d %s", n, u.Symbol)
	if n == 0 || n > uint64(math.MaxInt64/u.Size) {
		return text
	}
	short := duration.Format(time.Duration(n) * u.Size)
	if strings.TrimRight(short, "dhms") == strconv.FormatUint(n, 10) {
		return text
	}
	return text + " (" + short + ")"
}

// BareTimeWarning says what a number without a unit means, if its writer has probably meant another
// unit. Otherwise it returns "".
func BareTimeWarning(name, text string) string {
	row := timeRow(name, false)
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || row.Unit == "" || row.NoEffect != "" || !row.isUnlikely(n) {
		return ""
	}
	return fmt.Sprintf("%s=%s means %s: to mean another time, write its unit, as in 90s or 5m", name, text, units[row.Unit].Describe(n))
}

// isUnlikely reports whether a time looks like seconds in a property of milliseconds, or like a
// smaller unit in any other.
func (r *Row) isUnlikely(n uint64) bool {
	const (
		factor = 50 // between a likely value and the default
		second = 1000
	)
	usual := r.Number
	if usual == math.MaxUint32 { // it stands for the value of the type
		usual = 0
	}
	switch {
	case n <= 1 || n == math.MaxUint32: // they turn something off
		return false
	case r.Unit != "ms":
		return usual > 0 && n >= factor*usual
	case n < second:
		return usual == 0 || usual >= second
	}
	return n < 10*second && n*factor <= usual
}
