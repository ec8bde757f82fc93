package main

import (
	"encoding/json"
	"fmt"
	"slices"

	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// fetcher reads what a command shows.
type fetcher = func(c *client.Client, args []string) (view, error)

// oneOf returns the fetcher of a command show NAME. list must return a typedTable with one value
// for each row.
func oneOf(noun string, list fetcher) fetcher {
	return func(c *client.Client, args []string) (view, error) {
		all, err := list(c, nil)
		if err != nil {
			return nil, err
		}
		t, _ := all.(typedTable)
		return t.one(noun, args[0])
	}
}

// one returns the row that has a name in its first column, with a line for each column.
func (t typedTable) one(noun, name string) (view, error) {
	at := slices.IndexFunc(t.rows, func(row []string) bool { return naming.Equal(row[0], name) })
	if at < 0 {
		return nil, exit.Errorf(exit.NotFound, "there is no %s named %q", noun, name)
	}
	encoded, err := json.Marshal(t.value)
	if err != nil {
		return nil, err
	}
	var values []json.RawMessage
	if err = json.Unmarshal(encoded, &values); err != nil {
		return nil, err
	}
	return &document{values[at], t.rows[at][0], func(s *screen, _ bool) {
		width := 0
		for _, c := range t.columns {
			width = max(width, len(c.title)+gap)
		}
		for i, c := range t.columns {
			if cell := t.rows[at][i]; cell != "" {
				s.paragraph(fmt.Sprintf("%-*s", width, c.title), fmt.Sprintf("%*s", width, ""), cell)
			}
		}
	}}, nil
}
