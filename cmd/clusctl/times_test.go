package main

import (
	"strings"
	"testing"

	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// People get the unit of a time, and scripts the number alone.
func TestShowNamesUnitsOnATerminal(t *testing.T) {
	var list propertyList
	for _, setting := range []string{"PendingTimeout=3m", "RestartDelay=500", "RestartPeriod=unlimited", "RestartThreshold=3"} {
		name, text, _ := strings.Cut(setting, "=")
		p := client.Property{Name: name, Syntax: proplist.SyntaxDWord}
		if err := p.SetText(text); err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	for width, want := range map[int]string{
		80: "PROPERTY VALUE PendingTimeout 180000 ms (3m) RestartDelay 500 ms RestartPeriod unlimited RestartThreshold 3",
		0:  "PROPERTY VALUE PendingTimeout 180000 RestartDelay 500 RestartPeriod unlimited RestartThreshold 3",
	} {
		var out strings.Builder
		err := list.print(&screen{Writer: &out, width: width}, "table")
		if got := strings.Join(strings.Fields(out.String()), " "); err != nil || got != want {
			t.Errorf("with width %d: got %q and %v", width, got, err)
		}
	}
}
