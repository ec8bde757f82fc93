package main

import (
	"fmt"
	"io"

	"clusd/internal/api/forecast"
	"clusd/internal/api/migration"
	"clusd/internal/text/printable"
)

const (
	noEffects  = "No group would move or change its state."
	quorumLost = "The cluster would lose quorum, so all groups would stop until it is back: see clusctl quorum."
)

// forecastView prints the forecast of a dry run or a question. It prints nothing without one.
type forecastView struct {
	*forecast.Forecast
	notes io.Writer // for the remark that there are no effects, and for sentences beside other formats
}

func (v forecastView) print(s *screen, format string) error {
	switch {
	case v.Forecast == nil:
		return nil
	case format == "json" || format == "yaml":
		return encode(s, format, v.Forecast)
	case !isText(format):
		s = &screen{Writer: v.notes}
	}
	if len(v.Groups) > 0 {
		v.table().text(s, format == "wide")
	} else if v.Refused == nil && v.KeepsQuorum {
		fmt.Fprintln(v.notes, noEffects)
	}
	v.writeSentences(s)
	return nil
}

func (v forecastView) table() *table {
	t := &table{columns: []column{{"GROUP", "group", false}, {"FROM", "from", false}, {"TO", "to", false}, {"STATE", "state", false}, {"WHY", "why", true}}}
	for _, g := range v.Groups {
		t.add(g.Name, g.From, g.To, g.State, g.Why)
	}
	return t
}

func (v forecastView) writeSentences(s *screen) {
	if v.Refused != nil {
		s.sentence("The request would be refused: %s.", printable.String(v.Refused.Text))
	}
	if !v.KeepsQuorum {
		s.sentence(quorumLost)
		return
	}
	for _, g := range v.Groups {
		if g.NotOnline != "" && (g.Outage || g.State == "Failed") {
			s.sentence("Group %q would be %s: %s.", g.Name, g.State, printable.String(g.NotOnline))
		}
		writeGuestMove(s, g.Name, g.Migration, g.Guests)
	}
	for _, warning := range v.Warnings {
		s.sentence("%s", printable.String(warning))
	}
}

// writeGuestMove says how the running guests of a group would move, if it has any.
func writeGuestMove(s *screen, group string, kind migration.Kind, guests string) {
	switch {
	case kind == migration.None:
		s.sentence("WARNING: group %q: %s.", group, printable.String(guests))
	case guests != "":
		s.sentence("Group %q: %s.", group, printable.String(guests))
	}
}

// forecastRows is the view of whatif and of a drain. Its JSON is a list of rows of strings, so the
// rows carry a loss of quorum and a refusal.
type forecastRows forecastView

func (v forecastRows) print(s *screen, format string) error {
	if isText(format) {
		return forecastView{v.Forecast, s}.print(s, format)
	}
	forecastView(v).writeSentences(&screen{Writer: v.notes})
	t := forecastView(v).table()
	if format == "name" {
		return t.print(s, format)
	}
	rows := t.objects()
	for i, g := range v.Groups {
		if g.Guests != "" {
			rows[i]["migration"], rows[i]["guests"] = string(g.Migration), g.Guests
		}
	}
	if v.Refused != nil {
		rows = append(rows, map[string]string{"refused": v.Refused.Text})
	}
	if !v.KeepsQuorum {
		if len(rows) == 0 {
			rows = append(rows, map[string]string{})
		}
		for _, row := range rows {
			row["keepsQuorum"] = "false"
		}
	}
	return encode(s, format, rows)
}

// withForecast prints a forecast below another view. JSON has only that view, and the forecast goes
// to its notes.
type withForecast struct {
	view
	forecast forecastView
}

func (v withForecast) print(s *screen, format string) error {
	if err := v.view.print(s, format); err != nil {
		return err
	}
	if !isText(format) {
		s, format = &screen{Writer: v.forecast.notes}, "table"
	}
	return v.forecast.print(s, format)
}
