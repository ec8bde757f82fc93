package main

import (
	"math"
	"strconv"
	"time"

	"clusd/internal/api/proptable"
	"clusd/internal/text/duration"
	"clusd/opnums/client"
)

// withUnit returns the value of a property for people. A time gets its unit after its number.
func withUnit(p *client.Property) string {
	unit := proptable.UnitOf(p.Name, p.Private)
	n, isNumber := p.Value().(uint64)
	if !isNumber || unit.Size == 0 || n == math.MaxUint32 { // that number stands for "never" or the like
		return p.Text()
	}
	return unit.Describe(n)
}

// propertyTime is a flag that stands for a property of that name, and takes the same times.
type propertyTime struct {
	property string
	number   uint32
}

func (*propertyTime) Type() string { return "time" }

func (t *propertyTime) String() string {
	return duration.Format(time.Duration(t.number) * proptable.UnitOf(t.property, false).Size)
}

func (t *propertyTime) Set(text string) (err error) {
	if n, notNumber := strconv.ParseUint(text, 0, 32); notNumber == nil {
		t.number = uint32(n)
		return nil
	}
	t.number, err = proptable.UnitOf(t.property, false).Parse(text)
	return err
}
